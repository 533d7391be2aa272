<Name>Log:
  Type: AWS::Logs::LogGroup
  #if protected
  Condition: HasProtectedEstates
  #end
  DeletionPolicy: Delete
  UpdateReplacePolicy: Delete
  Properties: {RetentionInDays: {Ref: LogRetentionDays}}

#if preview
# This role runs unreviewed code. It has no use of <Set>PlanKey, and writes only a result that report treats as untrusted.
#end
<Name>Role:
  Type: AWS::IAM::Role
  #if protected
  Condition: HasProtectedEstates
  #end
  Properties:
    Description: "Plumbline: the role of the <label> function"
    #if !worker
    Path: {Fn::If: [HasRolePath, {Ref: RolePath}, {Ref: AWS::NoValue}]}
    #end
    #if standard worker !applies
    Path: {Fn::If: [HasRolePath, {Fn::Sub: "${RolePath}plan/"}, {Ref: AWS::NoValue}]}
    #end
    #if standard applies
    Path: {Fn::If: [HasRolePath, {Fn::Sub: "${RolePath}apply/"}, {Ref: AWS::NoValue}]}
    #end
    #if protected !applies
    Path: {Fn::If: [HasRolePath, {Fn::Sub: "${RolePath}protected/plan/"}, {Ref: AWS::NoValue}]}
    #end
    #if protected applies
    Path: {Fn::If: [HasRolePath, {Fn::Sub: "${RolePath}protected/apply/"}, {Ref: AWS::NoValue}]}
    #end
    PermissionsBoundary: {Fn::If: [HasPermissionsBoundary, {Ref: PermissionsBoundaryArn}, {Ref: AWS::NoValue}]}
    AssumeRolePolicyDocument:
      Version: "2012-10-17"
      Statement:
        - Effect: Allow
          Principal: {Service: lambda.amazonaws.com}
          Action: sts:AssumeRole
        #if worker
        - Fn::If:
            - HasLongRunner
            - Effect: Allow
              Principal: {Service: codebuild.amazonaws.com}
              Action: sts:AssumeRole
              Condition: {ArnEquals: {aws:SourceArn: {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-<label>"}}}
            - {Ref: AWS::NoValue}
        #end
    Policies:
      - PolicyName: own
        PolicyDocument:
          Version: "2012-10-17"
          Statement:
            - Sid: Log
              Effect: Allow
              Action: [logs:CreateLogStream, logs:PutLogEvents]
              Resource: {Fn::GetAtt: [<Name>Log, Arn]}
            - Sid: Trace
              Effect: Allow
              Action: [xray:PutTraceSegments, xray:PutTelemetryRecords]
              Resource: "*"
            - Sid: TellAbsentFromDenied
              Effect: Allow
              Action: [s3:ListBucket]
              Resource: {Fn::GetAtt: [Bucket, Arn]}
            - Sid: UseData
              Effect: Allow
              Action: [kms:Decrypt, kms:GenerateDataKey]
              Resource: {Fn::GetAtt: [DataKey, Arn]}
            #if checks_bucket
            - Sid: ReadContractOfBucket
              Effect: Allow
              Action:
                - s3:GetBucketVersioning
                - s3:GetLifecycleConfiguration
                - s3:GetBucketPublicAccessBlock
                - s3:GetEncryptionConfiguration
                - s3:GetBucketPolicy
              Resource: {Fn::GetAtt: [Bucket, Arn]}
            - Sid: ReadContractOfKey
              Effect: Allow
              Action: [kms:DescribeKey, kms:GetKeyRotationStatus]
              Resource: {Fn::GetAtt: [DataKey, Arn]}
            #end
            - Sid: ReadObjects
              Effect: Allow
              Action: [s3:GetObject]
              Resource:
                #insert patterns read <name>
            - Sid: WriteObjects
              Effect: Allow
              Action: [s3:PutObject]
              Resource:
                #insert patterns write <name>
                #if protected signs_plans
                #insert patterns protected_write <name>
                #end
