AWSTemplateFormatVersion: "2010-09-09"
Description: "Lets the Plumbline stack of scripts/accept manage its own SSM parameters."

Parameters:
  Folder:
    Type: String

Resources:
  PlanPolicy:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          # IAM has no resource for this action. It returns no values.
          - {Effect: Allow, Action: "ssm:DescribeParameters", Resource: "*"}
          - Effect: Allow
            Action: ["ssm:GetParameter", "ssm:GetParameters", "ssm:ListTagsForResource"]
            Resource: {Fn::Sub: "arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/${Folder}/*"}

  ApplyPolicy:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - {Effect: Allow, Action: "ssm:DescribeParameters", Resource: "*"}
          - Effect: Allow
            Action: ["ssm:GetParameter", "ssm:GetParameters", "ssm:ListTagsForResource", "ssm:PutParameter"]
            Resource: {Fn::Sub: "arn:${AWS::Partition}:ssm:${AWS::Region}:${AWS::AccountId}:parameter/${Folder}/*"}

Outputs:
  PlanPolicyArn:
    Value: {Ref: PlanPolicy}
  ApplyPolicyArn:
    Value: {Ref: ApplyPolicy}
