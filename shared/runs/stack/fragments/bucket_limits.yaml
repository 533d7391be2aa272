- Sid: <Name>Reads
  Effect: Deny
  Principal: "*"
  Action: s3:GetObject
  NotResource:
    #insert patterns read <name>
    #if applies
    #insert patterns with_eks <name>: - Fn::If: [HasEksCluster, {Fn::Sub: "${Bucket.Arn}/<pattern>"}, {Ref: AWS::NoValue}]
    #end
  Condition: {ArnEquals: {aws:PrincipalArn: {Fn::GetAtt: [<Name>Role, Arn]}}}
- Sid: <Name>Writes
  Effect: Deny
  Principal: "*"
  Action: s3:PutObject
  NotResource:
    #insert patterns write <name>
    #if applies
    #insert patterns with_eks <name>: - Fn::If: [HasEksCluster, {Fn::Sub: "${Bucket.Arn}/<pattern>"}, {Ref: AWS::NoValue}]
    #end
  Condition: {ArnEquals: {aws:PrincipalArn: {Fn::GetAtt: [<Name>Role, Arn]}}}
#if applies
- Sid: <Name>Deletes
  Effect: Deny
  Principal: "*"
  Action: s3:DeleteObject
  NotResource:
    #insert patterns delete <name>
  Condition: {ArnEquals: {aws:PrincipalArn: {Fn::GetAtt: [<Name>Role, Arn]}}}
#end
