- Sid: <Name>Reads
  Effect: Deny
  Principal: "*"
  Action: s3:GetObject
  NotResource:
    #insert patterns read <name>
    #if applies
    #insert patterns with_eks <name>: - Fn::If: [HasEksCluster, {Fn::Sub: "${Bucket.Arn}/<pattern>"}, {Ref: AWS::NoValue}]
    #end
  Condition:
    ArnEquals:
      aws:PrincipalArn:
        - {Fn::GetAtt: [<Name>Role, Arn]}
        - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [Protected<Name>Role, Arn]}, {Ref: AWS::NoValue}]}
- Sid: <Name>Writes
  Effect: Deny
  Principal: "*"
  Action: s3:PutObject
  NotResource:
    #insert patterns write <name>
    #if signs_plans
    #insert patterns protected_write <name>: - {Fn::If: [HasProtectedEstates, {Fn::Sub: "${Bucket.Arn}/<pattern>"}, {Ref: AWS::NoValue}]}
    #end
    #if applies
    #insert patterns with_eks <name>: - Fn::If: [HasEksCluster, {Fn::Sub: "${Bucket.Arn}/<pattern>"}, {Ref: AWS::NoValue}]
    #end
  Condition:
    ArnEquals:
      aws:PrincipalArn:
        - {Fn::GetAtt: [<Name>Role, Arn]}
        - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [Protected<Name>Role, Arn]}, {Ref: AWS::NoValue}]}
#if applies
- Sid: <Name>Deletes
  Effect: Deny
  Principal: "*"
  Action: s3:DeleteObject
  NotResource:
    #insert patterns delete <name>
  Condition:
    ArnEquals:
      aws:PrincipalArn:
        - {Fn::GetAtt: [<Name>Role, Arn]}
        - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [Protected<Name>Role, Arn]}, {Ref: AWS::NoValue}]}
#end
