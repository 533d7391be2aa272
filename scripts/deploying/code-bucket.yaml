AWSTemplateFormatVersion: "2010-09-09"
Description: "The bucket from which CloudFormation reads the functions and the template of a Plumbline stack."

Resources:
  # Nothing expires, because a failed update rolls back to the zips of the one before it.
  Bucket:
    Type: AWS::S3::Bucket
    Properties:
      PublicAccessBlockConfiguration:
        BlockPublicAcls: true
        BlockPublicPolicy: true
        IgnorePublicAcls: true
        RestrictPublicBuckets: true

Outputs:
  Bucket:
    Value: {Ref: Bucket}
