<Set>EstateSecretsPolicy:
  Type: AWS::IAM::Policy
  Condition: Has<Set>EstateSecretArns
  Properties:
    PolicyName: <Set>EstateSecrets
    #insert roles <set> worker
    PolicyDocument:
      Version: "2012-10-17"
      Statement:
        - Effect: Allow
          Action: [secretsmanager:GetSecretValue, ssm:GetParameter]
          Resource: {Ref: <Set>EstateSecretArns}

<Set>ApplySecretsPolicy:
  Type: AWS::IAM::Policy
  Condition: Has<Set>ApplySecretArns
  Properties:
    PolicyName: <Set>ApplySecrets
    Roles: [{Ref: <Name>Role}]
    PolicyDocument:
      Version: "2012-10-17"
      Statement:
        - Effect: Allow
          Action: [secretsmanager:GetSecretValue, ssm:GetParameter]
          Resource: {Ref: <Set>ApplySecretArns}

# Whoever may push runs code in plan, before anybody approves it.
Protect<Set>ApplySecretsPolicy:
  Type: AWS::IAM::ManagedPolicy
  Condition: Has<Set>ApplySecretArns
  Properties:
    Path: {Fn::Sub: "/plumbline/${AWS::StackName}/"}
    #if standard
    #insert roles worker !applies
    #end
    #if protected
    #insert roles protected !applies
    #end
    PolicyDocument:
      Version: "2012-10-17"
      Statement:
        - Effect: Deny
          Action:
            - secretsmanager:GetSecretValue
            - "secretsmanager:Cancel*"
            - "secretsmanager:Create*"
            - "secretsmanager:Delete*"
            - "secretsmanager:Put*"
            - "secretsmanager:Remove*"
            - "secretsmanager:Replicate*"
            - "secretsmanager:Restore*"
            - "secretsmanager:Rotate*"
            - "secretsmanager:Stop*"
            - "secretsmanager:Tag*"
            - "secretsmanager:Untag*"
            - "secretsmanager:Update*"
            - "secretsmanager:Validate*"
            - ssm:AddTagsToResource
            - "ssm:DeleteParameter*"
            - ssm:DeleteResourcePolicy
            - "ssm:GetParameter*"
            - ssm:LabelParameterVersion
            - ssm:PutParameter
            - ssm:PutResourcePolicy
            - ssm:RemoveTagsFromResource
            - ssm:UnlabelParameterVersion
          Resource: {Ref: <Set>ApplySecretArns}
        # IAM checks this action against the requested path, and not against the parameters that it returns. A template cannot
        # compute a parameter's parent paths, so only AWS's public parameters remain.
        - Fn::If:
            - HasOnlySecretsManagerFor<Set>Apply
            - {Ref: AWS::NoValue}
            - Effect: Deny
              Action: [ssm:GetParametersByPath]
              NotResource: {Fn::Sub: "arn:${AWS::Partition}:ssm:*::parameter/aws/service/*"}

<Set>PlanRolesPolicy:
  Type: AWS::IAM::Policy
  Condition: Has<Set>PlanRoleArns
  Properties:
    PolicyName: <Set>PlanRoles
    #insert roles <set> worker !applies
    PolicyDocument:
      Version: "2012-10-17"
      Statement:
        - Effect: Allow
          Action: [sts:AssumeRole]
          Resource: {Ref: <Set>PlanRoleArns}

<Set>ApplyRolesPolicy:
  Type: AWS::IAM::Policy
  Condition: Has<Set>ApplyRoleArns
  Properties:
    PolicyName: <Set>ApplyRoles
    Roles: [{Ref: <Name>Role}]
    PolicyDocument:
      Version: "2012-10-17"
      Statement:
        - Effect: Allow
          Action: [sts:AssumeRole]
          Resource: {Ref: <Set>ApplyRoleArns}

<Set>SharedRolesPolicy:
  Type: AWS::IAM::Policy
  Condition: Has<Set>SharedRoleArns
  Properties:
    PolicyName: <Set>SharedRoles
    #insert roles <set> worker
    PolicyDocument:
      Version: "2012-10-17"
      Statement:
        - Effect: Allow
          Action: [sts:AssumeRole]
          Resource: {Ref: <Set>SharedRoleArns}

<Set>NoApplyRolesPolicy:
  Type: AWS::IAM::Policy
  Condition: Has<Set>ApplyRoleArns
  Properties:
    PolicyName: <Set>NoApplyRoles
    #if standard
    #insert roles worker !applies
    #end
    #if protected
    #insert roles protected !applies
    #end
    PolicyDocument:
      Version: "2012-10-17"
      Statement:
        - Effect: Deny
          Action: [sts:AssumeRole]
          Resource: {Ref: <Set>ApplyRoleArns}

