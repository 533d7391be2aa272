# Edit this file by hand, except between BEGIN GENERATED and END GENERATED. Those blocks come from the table of keys
# (shared/run_store/src/keys/table.rs) and from shared/run_stack, which has the table of functions and the fragments. To update them:
#   UPDATE_GENERATED=1 cargo test --workspace --test service_tests -- generated
AWSTemplateFormatVersion: "2010-09-09"
Transform: AWS::Serverless-2016-10-31
Description: "Plumbline plans, validates and applies Terraform configuration on AWS Lambda, and checks it for drift."
Parameters:
  Architecture:
    Type: String
    Default: arm64
    AllowedValues: [arm64, x86_64]
    Description: "The CPU architecture of the functions and of the provider packages in the bucket"
  WebhookSecretArns:
    Type: CommaDelimitedList
    Default: ""
    Description: "ARNs of the Secrets Manager secrets that authenticate webhooks (webhook_secret in deployment.toml)"
  TokenSecretArns:
    Type: CommaDelimitedList
    Default: ""
    Description: "ARNs of the Secrets Manager secrets that hold repository and module credentials, chat webhooks, or the key that signs notifications"
  LoginSecretArns:
    Type: CommaDelimitedList
    Default: ""
    Description: "ARNs of the Secrets Manager secrets of the browser login (the session secret and the OIDC client secret). Setting them creates the output Pages"
  NotificationTopicArns:
    Type: CommaDelimitedList
    Default: ""
    Description: "SNS topics other than the stack's own that sns_topic in deployment.toml may name. An encrypted topic's key must grant kms:Decrypt and kms:GenerateDataKey to ReportPrincipal"
  PlanPolicyArn:
    Type: String
    Default: ""
    Description: "A managed policy that lets preview, plan and validate read your infrastructure"
  ApplyPolicyArn:
    Type: String
    Default: ""
    Description: "A managed policy that lets apply change your infrastructure"
  PlanRoleArns:
    Type: CommaDelimitedList
    Default: ""
    Description: "Roles that preview, plan and validate may assume (plan.role in deployment.toml)"
  ApplyRoleArns:
    Type: CommaDelimitedList
    Default: ""
    Description: "Roles that only apply may assume (apply.role in deployment.toml)"
  SharedRoleArns:
    Type: CommaDelimitedList
    Default: ""
    Description: "Roles that an estate names as both plan.role and apply.role. Every pull request can do what they allow, without an approval"
  RolePath:
    Type: String
    Default: ""
    MaxLength: 32
    AllowedPattern: "(/[A-Za-z0-9_+=.@/-]+/)?"
    Description: "An IAM path for the stack's roles, such as /plumbline/, so that policies can name them before they exist. Changing it replaces the roles: do so while no run is in progress, and update the trust policies, key policies and EKS access entries that name them"
  PermissionsBoundaryArn:
    Type: String
    Default: ""
    Description: "A managed policy that is the permissions boundary of all roles of the stack. It must allow everything that they do"
  EstateSecretArns:
    Type: CommaDelimitedList
    Default: ""
    Description: "Secrets and SSM parameters for the variables and environments of estates. preview, plan, validate and apply may read them, and so may every pull request"
  ApplySecretArns:
    Type: CommaDelimitedList
    Default: ""
    Description: "Secrets and SSM parameters that only apply may read. With a parameter here, preview, plan and validate cannot read parameters by path"
  ProtectedEstates:
    Type: String
    Default: ""
    # BEGIN GENERATED protected_entries
    MaxLength: 200
    AllowedPattern: '(((?!([a-z]|[0-9]+|[0-9a-f]{32,}|bundles|early|given|index|joint|manifest|marks|names|notes|plans|resources|uploads|usage)(,|$))[a-z0-9]+|\*?[a-z0-9]*(([._-]|%[0-9a-f]{2})[a-z0-9]*)+(\*[a-z0-9]*(([._-]|%[0-9a-f]{2})[a-z0-9]*)+)*\*?)(,|$)){0,10}(?<!,)'
    ConstraintDescription: "must be up to 10 names or patterns in 200 characters, with commas and no spaces between them. Use a pattern for more estates. The text on each side of a * needs one of ._- so write prod-* instead of prod*. Write characters other than a-z, 0-9 and ._- as %hh. Rename an estate whose name is one letter, a number, a digest or one of bundles, early, given, index, joint, manifest, marks, names, notes, plans, resources, uploads, usage, because the keys of other estates contain these"
    # END GENERATED
    Description: "Names or patterns of estates, such as billing,*-production. They run on a second set of preview, plan, validate and apply, and the standard set is denied everything of theirs. Not with EksCluster"
  ProtectedPlanPolicyArn:
    Type: String
    Default: ""
    Description: "Like PlanPolicyArn, for the workers of ProtectedEstates"
  ProtectedApplyPolicyArn:
    Type: String
    Default: ""
    Description: "Like ApplyPolicyArn, for the workers of ProtectedEstates"
  ProtectedPlanRoleArns:
    Type: CommaDelimitedList
    Default: ""
    Description: "Like PlanRoleArns, for the workers of ProtectedEstates. The standard workers are denied these, whatever their own lists and policies allow"
  ProtectedApplyRoleArns:
    Type: CommaDelimitedList
    Default: ""
    Description: "Like ApplyRoleArns, for the workers of ProtectedEstates. The standard workers are denied these, whatever their own lists and policies allow"
  ProtectedSharedRoleArns:
    Type: CommaDelimitedList
    Default: ""
    Description: "Like SharedRoleArns, for the workers of ProtectedEstates. The standard workers are denied these, whatever their own lists and policies allow"
  ProtectedEstateSecretArns:
    Type: CommaDelimitedList
    Default: ""
    Description: "Like EstateSecretArns, for the workers of ProtectedEstates. The standard workers are denied these, whatever their own lists and policies allow"
  ProtectedApplySecretArns:
    Type: CommaDelimitedList
    Default: ""
    Description: "Like ApplySecretArns, for the workers of ProtectedEstates. The standard workers are denied these, whatever their own lists and policies allow"
  GitLayerArn:
    Type: String
    Default: ""
    Description: "A Lambda layer that contains bin/git, for modules in git repositories"
  PolicyLayerArn:
    Type: String
    Default: ""
    Description: "A Lambda layer with the policy programs and files that deployment.toml names under /opt"
  SubnetIds:
    Type: CommaDelimitedList
    Default: ""
    Description: "Private subnets for preview, plan, validate and apply. They need a route to AWS services. Leave empty to use no VPC"
  SecurityGroupIds:
    Type: CommaDelimitedList
    Default: ""
    Description: "Security groups for the functions in SubnetIds"
  VpcId:
    Type: String
    Default: ""
    Description: "The VPC of SubnetIds. A stack with subnets has a long runner only if this is set"
  RepositorySubnetIds:
    Type: CommaDelimitedList
    Default: ""
    Description: "Private subnets for fetch and report, to reach a private GitLab, Gitea or GitHub Enterprise Server. They need a route to AWS services"
  RepositorySecurityGroupIds:
    Type: CommaDelimitedList
    Default: ""
    Description: "Security groups for the functions in RepositorySubnetIds"
  EksCluster:
    Type: String
    Default: ""
    Description: "An EKS cluster in this region that stores the records instead of the bucket. Migrate existing records first"
  EksNamespace:
    Type: String
    Default: plumbline
    Description: "The namespace for the records in EksCluster"
  EksAllowInsecure:
    Type: String
    Default: "[]"
    Description: "Failed safety checks of EksCluster to accept, as a TOML list like allow_insecure in plumb.toml"
  ApiConcurrency:
    Type: Number
    Default: 0
    MinValue: 0
    Description: "The reserved concurrency of the API, which runs cannot take from it, and which is also its limit. 50 is enough. 0 reserves none. Any other value must leave 100 of the account's Lambda quota unreserved"
  ApplyConcurrency:
    Type: Number
    Default: 0
    MinValue: 0
    Description: "The reserved concurrency of apply, which is also its limit; further applies wait for up to about a day. 0 means no limit. Any other value needs a Lambda quota above 100"
  FunctionMemory:
    Type: Number
    Default: 3008
    MinValue: 512
    MaxValue: 10240
    Description: "Megabytes of memory for preview, plan, validate, apply and report, which also sets their share of CPU. With 512, api and fetch have no more either. A new account may be limited to 3008 or 512"
  WorkerTimeoutSeconds:
    Type: Number
    Default: 900
    MinValue: 900
    MaxValue: 1800
    Description: "The timeout of preview, plan, validate and apply in Lambda. With more time, fewer changes need the long runner. For a new stack, scripts/deploy sets 1800 if Lambda accepts that"
  Parallelism:
    Type: Number
    Default: 10
    MinValue: 1
    MaxValue: 256
    Description: "How many resource instances a step processes at once, like -parallelism. With 10, the concurrency of refreshes adapts"
  LongRunner:
    Type: String
    Default: enabled
    AllowedValues: [enabled, disabled]
    Description: "Whether a step that does not fit into a Lambda invocation moves to CodeBuild; if disabled, a plan that needs more time is rejected"
  LongRunnerTimeoutMinutes:
    Type: Number
    Default: 2160
    MinValue: 30
    MaxValue: 2160
    Description: "The timeout of a build of the long runner. A step gets five minutes less"
  LongRunnerComputeType:
    Type: String
    Default: BUILD_GENERAL1_SMALL
    AllowedValues: [BUILD_GENERAL1_SMALL, BUILD_GENERAL1_MEDIUM, BUILD_GENERAL1_LARGE]
    Description: "The size of the long runner; it should have at least FunctionMemory (small has 3 GB or on arm64 4 GB, medium 7 GB, large 15 GB)"
  ProviderStorage:
    Type: String
    Default: "3072"
    AllowedValues: ["512", "1024", "3072", "9216"]
    Description: "Megabytes of disk for an estate's unpacked providers. Its tools and checkout share another 1 GB, or 512 MB if this is below 3072"
  DriftScheduleExpression:
    Type: String
    Default: "rate(1 day)"
    Description: "The EventBridge Scheduler expression for drift scans of estates without their own schedule. Leave empty to disable those"
  DriftConcurrency:
    Type: Number
    Default: 4
    MinValue: 1
    MaxValue: 1000
    Description: "How many estates a drift scan checks at once. Each takes one of the account's concurrent Lambda executions"
  DriftEvents:
    Type: String
    Default: disabled
    AllowedValues: [enabled, disabled]
    Description: "Whether CloudTrail's write events start drift checks of the resources that they name. The account needs a trail. The events take up to two concurrent Lambda executions"
  LogRetentionDays:
    Type: Number
    Default: 30
    AllowedValues: [7, 14, 30, 90, 180, 365]
    Description: "How many days logs are kept"
  JwtIssuer:
    Type: String
    Default: ""
    Description: "The issuer of JWTs that authenticate API requests in place of AWS signatures. If empty, requests are signed with AWS credentials"
  JwtAudience:
    Type: CommaDelimitedList
    Default: plumbline
    Description: "The audiences that a JWT may name"
  PageAddress:
    Type: String
    Default: ""
    Description: "The address (https://HOST) of a login proxy in front of the API. Commit statuses and comments link to it"

Rules:
  ProtectedEstatesNeedTheBucket:
    RuleCondition: {Fn::Not: [{Fn::Equals: [{Ref: ProtectedEstates}, ""]}]}
    Assertions:
      - Assert: {Fn::Equals: [{Ref: EksCluster}, ""]}
        AssertDescription: "IAM cannot protect records in EKS. Leave ProtectedEstates empty, or migrate the records to the bucket and clear EksCluster"

Mappings:
  Storage:
    "512": {Whole: 1024}
    "1024": {Whole: 1536}
    "3072": {Whole: 4096}
    "9216": {Whole: 10240}
  # Amazon Linux 2023, like the functions' runtime.
  BuildImage:
    arm64: {Name: "aws/codebuild/amazonlinux-aarch64-standard:3.0"}
    amd64: {Name: "aws/codebuild/amazonlinux-x86_64-standard:5.0"}
  # Every long runner downloads the code, layers and environment variables of its function, so the two cannot differ.
  Build:
    LongRunner:
      Spec: |
        version: 0.2
        env:
          shell: bash
          exported-variables: [PLUMB_ANSWER]
        phases:
          install:
            commands:
              - |
                unpack() { curl --fail --silent --show-error --retry 5 --output code.zip "$1" && unzip -q -o code.zip -d "$2"; }
                (
                  set -e
                  aws lambda get-function --function-name "$PLUMB_FUNCTION" --output text >function.txt \
                    --query '[to_string(Configuration), Code.Location, join(`" "`, not_null(Configuration.Layers[].Arn, `[]`))]'
                  IFS=$'\t' read -r configuration code layers <function.txt
                  printf '%s' "$configuration" >configuration.json
                  unpack "$code" .
                  for layer in $layers; do
                    location=$(aws lambda get-layer-version --layer-name "${layer%:*}" --version-number "${layer##*:}" --query Content.Location --output text)
                    unpack "$location" /opt
                  done
                )
          build:
            commands:
              - |
                # An account may give a build less time than its project asks for.
                PLUMB_BUILD=$(aws codebuild batch-get-builds --ids "$CODEBUILD_BUILD_ID" --cli-connect-timeout 10 --output json \
                  --query 'builds[0].{timeoutInMinutes: timeoutInMinutes, phases: phases}') || PLUMB_BUILD=
                export PLUMB_BUILD
              - ./bootstrap long-runner configuration.json answer.json
              - PLUMB_ANSWER=$(cat answer.json) && export PLUMB_ANSWER

Conditions:
  HasWebhookSecretArns:
    Fn::Not: [{Fn::Equals: [{Fn::Join: ["", {Ref: WebhookSecretArns}]}, ""]}]
  HasTokenSecretArns:
    Fn::Not: [{Fn::Equals: [{Fn::Join: ["", {Ref: TokenSecretArns}]}, ""]}]
  HasLoginSecretArns:
    Fn::Not: [{Fn::Equals: [{Fn::Join: ["", {Ref: LoginSecretArns}]}, ""]}]
  HasNotificationTopicArns:
    Fn::Not: [{Fn::Equals: [{Fn::Join: ["", {Ref: NotificationTopicArns}]}, ""]}]
  HasPlanPolicyArn:
    Fn::Not: [{Fn::Equals: [{Ref: PlanPolicyArn}, ""]}]
  HasApplyPolicyArn:
    Fn::Not: [{Fn::Equals: [{Ref: ApplyPolicyArn}, ""]}]
  HasPlanRoleArns:
    Fn::Not: [{Fn::Equals: [{Fn::Join: ["", {Ref: PlanRoleArns}]}, ""]}]
  HasApplyRoleArns:
    Fn::Not: [{Fn::Equals: [{Fn::Join: ["", {Ref: ApplyRoleArns}]}, ""]}]
  HasSharedRoleArns:
    Fn::Not: [{Fn::Equals: [{Fn::Join: ["", {Ref: SharedRoleArns}]}, ""]}]
  HasRolePath:
    Fn::Not: [{Fn::Equals: [{Ref: RolePath}, ""]}]
  HasPermissionsBoundary:
    Fn::Not: [{Fn::Equals: [{Ref: PermissionsBoundaryArn}, ""]}]
  HasRepositorySubnetIds:
    Fn::Not: [{Fn::Equals: [{Fn::Select: [0, {Ref: RepositorySubnetIds}]}, ""]}]
  HasEstateSecretArns:
    Fn::Not: [{Fn::Equals: [{Fn::Join: ["", {Ref: EstateSecretArns}]}, ""]}]
  HasApplySecretArns:
    Fn::Not: [{Fn::Equals: [{Fn::Join: ["", {Ref: ApplySecretArns}]}, ""]}]
  # Put a comma before each entry, and remove those that start an ARN of Secrets Manager. This holds if no other comma is left to remove.
  HasOnlySecretsManagerForApply:
    Fn::Equals:
      - Fn::Join: ["", {Fn::Split: [",arn:aws:secretsmanager:", {Fn::Join: [",", ["", {Fn::Join: [",", {Ref: ApplySecretArns}]}]]}]}]
      - Fn::Join:
          - ""
          - Fn::Split:
              - ","
              - Fn::Join: ["", {Fn::Split: [",arn:aws:secretsmanager:", {Fn::Join: [",", ["", {Fn::Join: [",", {Ref: ApplySecretArns}]}]]}]}]
  HasGitLayerArn:
    Fn::Not: [{Fn::Equals: [{Ref: GitLayerArn}, ""]}]
  HasSubnetIds:
    Fn::Not: [{Fn::Equals: [{Fn::Select: [0, {Ref: SubnetIds}]}, ""]}]
  HasEksCluster:
    Fn::Not: [{Fn::Equals: [{Ref: EksCluster}, ""]}]
  HasPolicyLayer:
    Fn::Not: [{Fn::Equals: [{Ref: PolicyLayerArn}, ""]}]
  HasDriftSchedule:
    Fn::Not: [{Fn::Equals: [{Ref: DriftScheduleExpression}, ""]}]
  HasDriftEvents:
    Fn::Equals: [{Ref: DriftEvents}, enabled]
  HasJwtIssuer:
    Fn::Not: [{Fn::Equals: [{Ref: JwtIssuer}, ""]}]
  HasPageAddress:
    Fn::Not: [{Fn::Equals: [{Ref: PageAddress}, ""]}]
  # A build must not run outside the functions' VPC, and CodeBuild cannot find the VPC from its subnets.
  HasLongRunner:
    Fn::And:
      - Fn::Equals: [{Ref: LongRunner}, enabled]
      - Fn::Or: [{Fn::Not: [{Condition: HasSubnetIds}]}, {Fn::Not: [{Fn::Equals: [{Ref: VpcId}, ""]}]}]
  IsArm:
    Fn::Equals: [{Ref: Architecture}, arm64]
  # Some new accounts allow no function more.
  HasLeastMemory:
    Fn::Equals: [{Ref: FunctionMemory}, 512]
  ReservesApiConcurrency:
    Fn::Not: [{Fn::Equals: [{Ref: ApiConcurrency}, 0]}]
  ReservesConcurrency:
    Fn::Not: [{Fn::Equals: [{Ref: ApplyConcurrency}, 0]}]
  HasProtectedEstates:
    Fn::Not: [{Fn::Equals: [{Ref: ProtectedEstates}, ""]}]
  WarmsProtectedApply:
    Fn::And: [{Condition: HasProtectedEstates}, {Fn::Not: [{Condition: ReservesConcurrency}]}]
  HasProtectedLongRunner:
    Fn::And: [{Condition: HasProtectedEstates}, {Condition: HasLongRunner}]
  HasProtectedPlanPolicyArn:
    Fn::And: [{Condition: HasProtectedEstates}, {Fn::Not: [{Fn::Equals: [{Ref: ProtectedPlanPolicyArn}, ""]}]}]
  HasProtectedApplyPolicyArn:
    Fn::And: [{Condition: HasProtectedEstates}, {Fn::Not: [{Fn::Equals: [{Ref: ProtectedApplyPolicyArn}, ""]}]}]
  HasProtectedPlanRoleArns:
    Fn::And: [{Condition: HasProtectedEstates}, {Fn::Not: [{Fn::Equals: [{Fn::Join: ["", {Ref: ProtectedPlanRoleArns}]}, ""]}]}]
  HasProtectedApplyRoleArns:
    Fn::And: [{Condition: HasProtectedEstates}, {Fn::Not: [{Fn::Equals: [{Fn::Join: ["", {Ref: ProtectedApplyRoleArns}]}, ""]}]}]
  HasProtectedSharedRoleArns:
    Fn::And: [{Condition: HasProtectedEstates}, {Fn::Not: [{Fn::Equals: [{Fn::Join: ["", {Ref: ProtectedSharedRoleArns}]}, ""]}]}]
  HasProtectedEstateSecretArns:
    Fn::And: [{Condition: HasProtectedEstates}, {Fn::Not: [{Fn::Equals: [{Fn::Join: ["", {Ref: ProtectedEstateSecretArns}]}, ""]}]}]
  HasProtectedApplySecretArns:
    Fn::And: [{Condition: HasProtectedEstates}, {Fn::Not: [{Fn::Equals: [{Fn::Join: ["", {Ref: ProtectedApplySecretArns}]}, ""]}]}]
  HasOnlySecretsManagerForProtectedEstate:
    Fn::Equals:
      - Fn::Join: ["", {Fn::Split: [",arn:aws:secretsmanager:", {Fn::Join: [",", ["", {Fn::Join: [",", {Ref: ProtectedEstateSecretArns}]}]]}]}]
      - Fn::Join:
          - ""
          - Fn::Split:
              - ","
              - Fn::Join: ["", {Fn::Split: [",arn:aws:secretsmanager:", {Fn::Join: [",", ["", {Fn::Join: [",", {Ref: ProtectedEstateSecretArns}]}]]}]}]
  HasOnlySecretsManagerForProtectedApply:
    Fn::Equals:
      - Fn::Join: ["", {Fn::Split: [",arn:aws:secretsmanager:", {Fn::Join: [",", ["", {Fn::Join: [",", {Ref: ProtectedApplySecretArns}]}]]}]}]
      - Fn::Join:
          - ""
          - Fn::Split:
              - ","
              - Fn::Join: ["", {Fn::Split: [",arn:aws:secretsmanager:", {Fn::Join: [",", ["", {Fn::Join: [",", {Ref: ProtectedApplySecretArns}]}]]}]}]
  HasProtectedParameters:
    Fn::Or:
      - Fn::And: [{Condition: HasProtectedEstateSecretArns}, {Fn::Not: [{Condition: HasOnlySecretsManagerForProtectedEstate}]}]
      - Fn::And: [{Condition: HasProtectedApplySecretArns}, {Fn::Not: [{Condition: HasOnlySecretsManagerForProtectedApply}]}]

Globals:
  Function:
    Runtime: provided.al2023
    Handler: bootstrap
    Architectures: [{Ref: Architecture}]
    Tracing: Active

Resources:
  DataKey:
    Type: AWS::KMS::Key
    DeletionPolicy: RetainExceptOnCreate
    UpdateReplacePolicy: Retain
    Properties:
      Description: "Encrypts Plumbline's records, plans and source archives"
      EnableKeyRotation: true
      KeyPolicy:
        Version: "2012-10-17"
        Statement:
          - Sid: PoliciesOfRolesDecide
            Effect: Allow
            Principal: {AWS: {Fn::Sub: "arn:${AWS::Partition}:iam::${AWS::AccountId}:root"}}
            Action: "kms:*"
            Resource: "*"
          - Sid: AlarmsReachTheTopic
            Effect: Allow
            Principal: {Service: cloudwatch.amazonaws.com}
            Action: ["kms:Decrypt", "kms:GenerateDataKey*"]
            Resource: "*"
            Condition: {StringEquals: {aws:SourceAccount: {Ref: AWS::AccountId}}}

  PlanKey:
    Type: AWS::KMS::Key
    DeletionPolicy: RetainExceptOnCreate
    UpdateReplacePolicy: Retain
    Properties:
      Description: "Authenticates Plumbline's saved plans: plan generates MACs, and validate and apply verify them"
      KeySpec: HMAC_256
      KeyUsage: GENERATE_VERIFY_MAC
      KeyPolicy:
        Version: "2012-10-17"
        Statement:
          - Sid: PoliciesOfRolesDecide
            Effect: Allow
            Principal: {AWS: {Fn::Sub: "arn:${AWS::Partition}:iam::${AWS::AccountId}:root"}}
            Action: "kms:*"
            Resource: "*"

  # Plans expire within days, so this key need not outlive the option.
  ProtectedPlanKey:
    Type: AWS::KMS::Key
    Condition: HasProtectedEstates
    DeletionPolicy: Delete
    UpdateReplacePolicy: Delete
    Properties:
      Description: "Authenticates Plumbline's saved plans of protected estates"
      KeySpec: HMAC_256
      KeyUsage: GENERATE_VERIFY_MAC
      KeyPolicy:
        Version: "2012-10-17"
        Statement:
          - Sid: PoliciesOfRolesDecide
            Effect: Allow
            Principal: {AWS: {Fn::Sub: "arn:${AWS::Partition}:iam::${AWS::AccountId}:root"}}
            Action: "kms:*"
            Resource: "*"

  Bucket:
    Type: AWS::S3::Bucket
    DeletionPolicy: RetainExceptOnCreate
    UpdateReplacePolicy: Retain
    Properties:
      VersioningConfiguration: {Status: Enabled}
      PublicAccessBlockConfiguration:
        BlockPublicAcls: true
        BlockPublicPolicy: true
        IgnorePublicAcls: true
        RestrictPublicBuckets: true
      OwnershipControls: {Rules: [{ObjectOwnership: BucketOwnerEnforced}]}
      BucketEncryption:
        ServerSideEncryptionConfiguration:
          - BucketKeyEnabled: true
            ServerSideEncryptionByDefault: {SSEAlgorithm: aws:kms, KMSMasterKeyID: {Fn::GetAtt: [DataKey, Arn]}}
      LifecycleConfiguration:
        Rules:
          # BEGIN GENERATED expiry
          - Id: OldVersionsOfSettings
            Status: Enabled
            Prefix: settings/
            NoncurrentVersionExpiration: {NoncurrentDays: 365}
          - Id: OldVersionsOfRecords
            Status: Enabled
            Prefix: records/
            NoncurrentVersionExpiration: {NoncurrentDays: 90}
            ExpiredObjectDeleteMarker: true
          - Id: OldVersionsOfProviders
            Status: Enabled
            Prefix: providers/
            NoncurrentVersionExpiration: {NoncurrentDays: 30}
            ExpiredObjectDeleteMarker: true
          - Id: ProvidersOfPreviews
            Status: Enabled
            Prefix: providers/~previews/
            ExpirationInDays: 30
          - Id: Artifacts
            Status: Enabled
            Prefix: artifacts/
            ExpirationInDays: 21
            NoncurrentVersionExpiration: {NoncurrentDays: 1}
          - Id: StatesOfRuns
            Status: Enabled
            Prefix: runs/
            ExpirationInDays: 365
            NoncurrentVersionExpiration: {NoncurrentDays: 7}
          - Id: DownloadLeases
            Status: Enabled
            Prefix: runs/~commits/
            ExpirationInDays: 14
          - Id: InboxOfBoard
            Status: Enabled
            Prefix: runs/~board/inbox/
            ExpirationInDays: 1
            NoncurrentVersionExpiration: {NoncurrentDays: 1}
          - Id: UnsentMessages
            Status: Enabled
            Prefix: runs/~outbox/
            ExpirationInDays: 14
          - Id: TransfersOfCommits
            Status: Enabled
            Prefix: runs/~summaries/transfers/
            ExpirationInDays: 30
          # END GENERATED
          - Id: BrokenUploads
            Status: Enabled
            Prefix: ""
            AbortIncompleteMultipartUpload: {DaysAfterInitiation: 1}

  # 64 question marks match a SHA-256 digest.
  BucketPolicy:
    Type: AWS::S3::BucketPolicy
    Properties:
      Bucket: {Ref: Bucket}
      PolicyDocument:
        Version: "2012-10-17"
        # plumb settings reads the stack's release here.
        # BEGIN GENERATED release
        Id: plumbline-0.1.6
        # END GENERATED
        Statement:
          - Sid: TlsOnly
            Effect: Deny
            Principal: "*"
            Action: "s3:*"
            Resource: [{Fn::GetAtt: [Bucket, Arn]}, {Fn::Sub: "${Bucket.Arn}/*"}]
            Condition: {Bool: {aws:SecureTransport: "false"}}
          - Sid: ConditionalWrites
            Effect: Deny
            Principal: "*"
            Action: s3:PutObject
            Resource: [{Fn::Sub: "${Bucket.Arn}/records/*"}, {Fn::Sub: "${Bucket.Arn}/runs/*"}]
            Condition: {"Null": {s3:if-match: "true", s3:if-none-match: "true"}}
          # The roles that run providers also have PlanPolicyArn or ApplyPolicyArn, which may allow anything. The following statements
          # limit them to their own objects, so that a new prefix is closed to them unless it is listed here.
          - Sid: NoAdministration
            Effect: Deny
            Principal: "*"
            NotAction:
              - s3:GetObject
              - s3:PutObject
              - s3:DeleteObject
              - s3:ListBucket
              - s3:GetBucketVersioning
              - s3:GetLifecycleConfiguration
              - s3:GetBucketPublicAccessBlock
              - s3:GetEncryptionConfiguration
              - s3:GetBucketPolicy
            Resource: [{Fn::GetAtt: [Bucket, Arn]}, {Fn::Sub: "${Bucket.Arn}/*"}]
            Condition:
              ArnEquals:
                aws:PrincipalArn:
                  # BEGIN GENERATED each worker: - {Fn::GetAtt: [<Name>Role, Arn]}
                  - {Fn::GetAtt: [PreviewRole, Arn]}
                  - {Fn::GetAtt: [PlanRole, Arn]}
                  - {Fn::GetAtt: [ValidateRole, Arn]}
                  - {Fn::GetAtt: [ApplyRole, Arn]}
                  - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedPreviewRole, Arn]}, {Ref: AWS::NoValue}]}
                  - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedPlanRole, Arn]}, {Ref: AWS::NoValue}]}
                  - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedValidateRole, Arn]}, {Ref: AWS::NoValue}]}
                  - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedApplyRole, Arn]}, {Ref: AWS::NoValue}]}
                  # END GENERATED
          # BEGIN GENERATED each standard worker: bucket_limits.yaml
          - Sid: PreviewReads
            Effect: Deny
            Principal: "*"
            Action: s3:GetObject
            NotResource:
              - {Fn::Sub: "${Bucket.Arn}/settings/deployment.toml"}
              - {Fn::Sub: "${Bucket.Arn}/records/*"}
              - {Fn::Sub: "${Bucket.Arn}/providers/*"}
              - {Fn::Sub: "${Bucket.Arn}/artifacts/bundles/????????????????????????????????????????????????????????????????"}
              - {Fn::Sub: "${Bucket.Arn}/artifacts/*/clean"}
              - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
              - {Fn::Sub: "${Bucket.Arn}/runs/~origins/*"}
              - {Fn::Sub: "${Bucket.Arn}/runs/~parts/*"}
              - {Fn::Sub: "${Bucket.Arn}/runs/~order/given/*"}
              - {Fn::Sub: "${Bucket.Arn}/runs/~events/marks/*"}
            Condition:
              ArnEquals:
                aws:PrincipalArn:
                  - {Fn::GetAtt: [PreviewRole, Arn]}
                  - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedPreviewRole, Arn]}, {Ref: AWS::NoValue}]}
          - Sid: PreviewWrites
            Effect: Deny
            Principal: "*"
            Action: s3:PutObject
            NotResource:
              - {Fn::Sub: "${Bucket.Arn}/artifacts/~previews/*"}
            Condition:
              ArnEquals:
                aws:PrincipalArn:
                  - {Fn::GetAtt: [PreviewRole, Arn]}
                  - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedPreviewRole, Arn]}, {Ref: AWS::NoValue}]}
          - Sid: PlanReads
            Effect: Deny
            Principal: "*"
            Action: s3:GetObject
            NotResource:
              - {Fn::Sub: "${Bucket.Arn}/settings/deployment.toml"}
              - {Fn::Sub: "${Bucket.Arn}/records/*"}
              - {Fn::Sub: "${Bucket.Arn}/providers/*"}
              - {Fn::Sub: "${Bucket.Arn}/artifacts/bundles/????????????????????????????????????????????????????????????????"}
              - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
              - {Fn::Sub: "${Bucket.Arn}/artifacts/*/plans/*"}
              - {Fn::Sub: "${Bucket.Arn}/artifacts/*/clean"}
              - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
              - {Fn::Sub: "${Bucket.Arn}/runs/~origins/*"}
              - {Fn::Sub: "${Bucket.Arn}/runs/~parts/*"}
              - {Fn::Sub: "${Bucket.Arn}/runs/~events/index/*"}
              - {Fn::Sub: "${Bucket.Arn}/runs/~events/directory"}
              - {Fn::Sub: "${Bucket.Arn}/runs/~events/marks/*"}
              - {Fn::Sub: "${Bucket.Arn}/runs/~inventory/*"}
            Condition:
              ArnEquals:
                aws:PrincipalArn:
                  - {Fn::GetAtt: [PlanRole, Arn]}
                  - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedPlanRole, Arn]}, {Ref: AWS::NoValue}]}
          - Sid: PlanWrites
            Effect: Deny
            Principal: "*"
            Action: s3:PutObject
            NotResource:
              - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
              - {Fn::Sub: "${Bucket.Arn}/artifacts/*/plans/*"}
              - {Fn::Sub: "${Bucket.Arn}/artifacts/*/clean"}
              - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
              - {Fn::Sub: "${Bucket.Arn}/runs/~events/index/*"}
              - {Fn::Sub: "${Bucket.Arn}/runs/~inventory/*"}
              - {Fn::If: [HasProtectedEstates, {Fn::Sub: "${Bucket.Arn}/records/~shared/*"}, {Ref: AWS::NoValue}]}
            Condition:
              ArnEquals:
                aws:PrincipalArn:
                  - {Fn::GetAtt: [PlanRole, Arn]}
                  - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedPlanRole, Arn]}, {Ref: AWS::NoValue}]}
          - Sid: ValidateReads
            Effect: Deny
            Principal: "*"
            Action: s3:GetObject
            NotResource:
              - {Fn::Sub: "${Bucket.Arn}/settings/deployment.toml"}
              - {Fn::Sub: "${Bucket.Arn}/records/*"}
              - {Fn::Sub: "${Bucket.Arn}/providers/*"}
              - {Fn::Sub: "${Bucket.Arn}/artifacts/bundles/????????????????????????????????????????????????????????????????"}
              - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
              - {Fn::Sub: "${Bucket.Arn}/artifacts/*/plans/*"}
              - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
              - {Fn::Sub: "${Bucket.Arn}/runs/~origins/*"}
              - {Fn::Sub: "${Bucket.Arn}/runs/~parts/*"}
            Condition:
              ArnEquals:
                aws:PrincipalArn:
                  - {Fn::GetAtt: [ValidateRole, Arn]}
                  - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedValidateRole, Arn]}, {Ref: AWS::NoValue}]}
          - Sid: ValidateWrites
            Effect: Deny
            Principal: "*"
            Action: s3:PutObject
            NotResource:
              - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
              - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
            Condition:
              ArnEquals:
                aws:PrincipalArn:
                  - {Fn::GetAtt: [ValidateRole, Arn]}
                  - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedValidateRole, Arn]}, {Ref: AWS::NoValue}]}
          - Sid: ApplyReads
            Effect: Deny
            Principal: "*"
            Action: s3:GetObject
            NotResource:
              - {Fn::Sub: "${Bucket.Arn}/settings/deployment.toml"}
              - {Fn::Sub: "${Bucket.Arn}/records/*"}
              - {Fn::Sub: "${Bucket.Arn}/providers/*"}
              - {Fn::Sub: "${Bucket.Arn}/artifacts/bundles/????????????????????????????????????????????????????????????????"}
              - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
              - {Fn::Sub: "${Bucket.Arn}/artifacts/*/plans/*"}
              - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
              - {Fn::Sub: "${Bucket.Arn}/runs/*/approval"}
              - {Fn::Sub: "${Bucket.Arn}/runs/~origins/*"}
              - {Fn::Sub: "${Bucket.Arn}/runs/~parts/*"}
              - {Fn::Sub: "${Bucket.Arn}/runs/~events/index/*"}
              - {Fn::Sub: "${Bucket.Arn}/runs/~inventory/*"}
              - Fn::If: [HasEksCluster, {Fn::Sub: "${Bucket.Arn}/artifacts/*/j/*"}, {Ref: AWS::NoValue}]
            Condition:
              ArnEquals:
                aws:PrincipalArn:
                  - {Fn::GetAtt: [ApplyRole, Arn]}
                  - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedApplyRole, Arn]}, {Ref: AWS::NoValue}]}
          - Sid: ApplyWrites
            Effect: Deny
            Principal: "*"
            Action: s3:PutObject
            NotResource:
              - {Fn::Sub: "${Bucket.Arn}/records/*"}
              - {Fn::Sub: "${Bucket.Arn}/providers/~schemas/*"}
              - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
              - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
              - {Fn::Sub: "${Bucket.Arn}/runs/~events/index/*"}
              - {Fn::Sub: "${Bucket.Arn}/runs/~inventory/*"}
              - Fn::If: [HasEksCluster, {Fn::Sub: "${Bucket.Arn}/artifacts/*/j/*"}, {Ref: AWS::NoValue}]
            Condition:
              ArnEquals:
                aws:PrincipalArn:
                  - {Fn::GetAtt: [ApplyRole, Arn]}
                  - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedApplyRole, Arn]}, {Ref: AWS::NoValue}]}
          - Sid: ApplyDeletes
            Effect: Deny
            Principal: "*"
            Action: s3:DeleteObject
            NotResource:
              - {Fn::Sub: "${Bucket.Arn}/records/*"}
            Condition:
              ArnEquals:
                aws:PrincipalArn:
                  - {Fn::GetAtt: [ApplyRole, Arn]}
                  - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedApplyRole, Arn]}, {Ref: AWS::NoValue}]}
          # END GENERATED
          # The protected workers have the next three statements in their roles, because this policy has no room for their ARNs.
          - Sid: NoDeletes
            Effect: Deny
            Principal: "*"
            Action: s3:DeleteObject
            Resource:
              - {Fn::Sub: "${Bucket.Arn}/*"}
            Condition:
              ArnEquals:
                aws:PrincipalArn:
                  # BEGIN GENERATED each standard worker !applies: - {Fn::GetAtt: [<Name>Role, Arn]}
                  - {Fn::GetAtt: [PreviewRole, Arn]}
                  - {Fn::GetAtt: [PlanRole, Arn]}
                  - {Fn::GetAtt: [ValidateRole, Arn]}
                  # END GENERATED
          # A * also matches slashes, so patterns such as runs/*/state reach into folders that are not an estate's.
          - Sid: NoWritesToSharedFolders
            Effect: Deny
            Principal: "*"
            Action: s3:PutObject
            Resource:
              # BEGIN GENERATED patterns deny_write plan validate apply
              - {Fn::Sub: "${Bucket.Arn}/artifacts/~*"}
              - {Fn::Sub: "${Bucket.Arn}/runs/~*/state"}
              - {Fn::Sub: "${Bucket.Arn}/runs/*/recent/*"}
              # END GENERATED
            Condition:
              ArnEquals:
                aws:PrincipalArn:
                  # BEGIN GENERATED each standard worker !preview: - {Fn::GetAtt: [<Name>Role, Arn]}
                  - {Fn::GetAtt: [PlanRole, Arn]}
                  - {Fn::GetAtt: [ValidateRole, Arn]}
                  - {Fn::GetAtt: [ApplyRole, Arn]}
                  # END GENERATED
          - Sid: NoReadsOfPreviewsOrUploads
            Effect: Deny
            Principal: "*"
            Action: s3:GetObject
            Resource:
              # BEGIN GENERATED patterns deny_read plan validate apply
              - {Fn::Sub: "${Bucket.Arn}/providers/~previews/*"}
              - {Fn::Sub: "${Bucket.Arn}/artifacts/~*"}
              # END GENERATED
            Condition:
              ArnEquals:
                aws:PrincipalArn:
                  # BEGIN GENERATED each standard worker !preview: - {Fn::GetAtt: [<Name>Role, Arn]}
                  - {Fn::GetAtt: [PlanRole, Arn]}
                  - {Fn::GetAtt: [ValidateRole, Arn]}
                  - {Fn::GetAtt: [ApplyRole, Arn]}
                  # END GENERATED
          # Every step first reads its run's state and origin, so a protected worker cannot run the code of a standard estate.
          - Fn::If:
              - HasProtectedEstates
              - Sid: ProtectedEstatesOnly
                Effect: Deny
                Principal: "*"
                Action: [s3:GetObject, s3:PutObject]
                NotResource:
                  # BEGIN GENERATED patterns open_to protected
                  - {Fn::Sub: "${Bucket.Arn}/settings/deployment.toml"}
                  - {Fn::Sub: "${Bucket.Arn}/records/*"}
                  - {Fn::Sub: "${Bucket.Arn}/providers/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~parts/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~events/directory"}
                  # END GENERATED
                  # BEGIN GENERATED protected_keys open
                  - {Fn::Sub: "${Bucket.Arn}/*/~protected*"}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}/*", {Estate: {Fn::Select: [0, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}..*?????", {Estate: {Fn::Select: [0, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}.json", {Estate: {Fn::Select: [0, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}/*", {Estate: {Fn::Select: [1, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}..*?????", {Estate: {Fn::Select: [1, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}.json", {Estate: {Fn::Select: [1, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}/*", {Estate: {Fn::Select: [2, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}..*?????", {Estate: {Fn::Select: [2, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}.json", {Estate: {Fn::Select: [2, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}/*", {Estate: {Fn::Select: [3, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}..*?????", {Estate: {Fn::Select: [3, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}.json", {Estate: {Fn::Select: [3, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}/*", {Estate: {Fn::Select: [4, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}..*?????", {Estate: {Fn::Select: [4, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}.json", {Estate: {Fn::Select: [4, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}/*", {Estate: {Fn::Select: [5, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}..*?????", {Estate: {Fn::Select: [5, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}.json", {Estate: {Fn::Select: [5, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}/*", {Estate: {Fn::Select: [6, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}..*?????", {Estate: {Fn::Select: [6, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}.json", {Estate: {Fn::Select: [6, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}/*", {Estate: {Fn::Select: [7, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}..*?????", {Estate: {Fn::Select: [7, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}.json", {Estate: {Fn::Select: [7, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}/*", {Estate: {Fn::Select: [8, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}..*?????", {Estate: {Fn::Select: [8, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}.json", {Estate: {Fn::Select: [8, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}/*", {Estate: {Fn::Select: [9, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}..*?????", {Estate: {Fn::Select: [9, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}.json", {Estate: {Fn::Select: [9, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
                  # END GENERATED
                Condition:
                  ArnEquals:
                    aws:PrincipalArn:
                      # BEGIN GENERATED each protected: - {Fn::GetAtt: [<Name>Role, Arn]}
                      - {Fn::GetAtt: [ProtectedPreviewRole, Arn]}
                      - {Fn::GetAtt: [ProtectedPlanRole, Arn]}
                      - {Fn::GetAtt: [ProtectedValidateRole, Arn]}
                      - {Fn::GetAtt: [ProtectedApplyRole, Arn]}
                      # END GENERATED
              - {Ref: AWS::NoValue}

  Topic:
    Type: AWS::SNS::Topic
    # Alarms cannot tell a topic that is encrypted with the key of SNS itself.
    Properties: {KmsMasterKeyId: {Ref: DataKey}}

  Undelivered:
    Type: AWS::SQS::Queue
    Properties: {SqsManagedSseEnabled: true, MessageRetentionPeriod: 1209600}

  # Roles have a path instead of a name. A RoleName, even an unused one, would make every update need CAPABILITY_NAMED_IAM.
  # BEGIN GENERATED each api: role.yaml
  ApiLog:
    Type: AWS::Logs::LogGroup
    DeletionPolicy: Delete
    UpdateReplacePolicy: Delete
    Properties: {RetentionInDays: {Ref: LogRetentionDays}}

  ApiRole:
    Type: AWS::IAM::Role
    Properties:
      Description: "Plumbline: the role of the api function"
      Path: {Fn::If: [HasRolePath, {Ref: RolePath}, {Ref: AWS::NoValue}]}
      PermissionsBoundary: {Fn::If: [HasPermissionsBoundary, {Ref: PermissionsBoundaryArn}, {Ref: AWS::NoValue}]}
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: lambda.amazonaws.com}
            Action: sts:AssumeRole
      Policies:
        - PolicyName: own
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Sid: Log
                Effect: Allow
                Action: [logs:CreateLogStream, logs:PutLogEvents]
                Resource: {Fn::GetAtt: [ApiLog, Arn]}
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
              - Sid: ReadObjects
                Effect: Allow
                Action: [s3:GetObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/settings/deployment.toml"}
                  - {Fn::Sub: "${Bucket.Arn}/settings/trial.json"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/~rendered/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*"}
              - Sid: WriteObjects
                Effect: Allow
                Action: [s3:PutObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/~uploads/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/approval"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/recent/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~origins/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~journal/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~board/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~ledger/records/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~ledger/branches/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~ledger/pulls/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~ledger/caches/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~order/commits/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~rollouts/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~tallies/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~outbox/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~drift/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~findings/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~events/marks/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~summaries/*"}
  # END GENERATED
              - Sid: ReadLambdaQuota
                Effect: Allow
                Action: [lambda:GetAccountSettings]
                Resource: "*"
              - Sid: StartRuns
                Effect: Allow
                Action: [states:StartExecution]
                Resource: {Ref: Run}
              - Sid: AnswerThoseThatWait
                Effect: Allow
                Action: [states:SendTaskSuccess, states:SendTaskFailure]
                # Whoever has a task's token may answer it: IAM knows no resource for these.
                Resource: "*"
              - Fn::If:
                  - HasWebhookSecretArns
                  - {Sid: ReadWebhookSecrets, Effect: Allow, Action: [secretsmanager:GetSecretValue], Resource: {Ref: WebhookSecretArns}}
                  - {Ref: AWS::NoValue}
              - Fn::If:
                  - HasLoginSecretArns
                  - {Sid: ReadLoginSecrets, Effect: Allow, Action: [secretsmanager:GetSecretValue], Resource: {Ref: LoginSecretArns}}
                  - {Ref: AWS::NoValue}
              - Sid: KeepUnanswered
                Effect: Allow
                Action: [sqs:SendMessage]
                Resource: {Fn::GetAtt: [Undelivered, Arn]}
              - Fn::If:
                  - HasDriftEvents
                  - Sid: ReceiveEvents
                    Effect: Allow
                    Action: [sqs:ReceiveMessage, sqs:DeleteMessage, sqs:GetQueueAttributes]
                    Resource: {Fn::GetAtt: [DriftEventQueue, Arn]}
                  - {Ref: AWS::NoValue}

  ApiFunction:
    Type: AWS::Serverless::Function
    Properties:
      Description: "Handles webhooks, API requests, the drift schedule and CloudTrail events"
      CodeUri: dist/api.zip
      Role: {Fn::GetAtt: [ApiRole, Arn]}
      # This size buys one vCPU, for TLS, parsing and pages. GitHub waits 10 s for a webhook's response, and API Gateway 30 s.
      MemorySize: {Fn::If: [HasLeastMemory, 512, 1769]}
      Timeout: 29
      ReservedConcurrentExecutions: {Fn::If: [ReservesApiConcurrency, {Ref: ApiConcurrency}, {Ref: AWS::NoValue}]}
      LoggingConfig: {LogGroup: {Ref: ApiLog}}
      # A schedule's event that was delivered and that the function failed to act upon.
      DeadLetterQueue: {Type: SQS, TargetArn: {Fn::GetAtt: [Undelivered, Arn]}}
      Environment:
        Variables:
          PLUMB__STORE__S3__BUCKET: {Ref: Bucket}
          PLUMB__STORE__S3__REGION: {Ref: AWS::Region}
          PLUMB__STORE__S3__BUCKET_OWNER: {Ref: AWS::AccountId}
          PLUMB_PROTECTED_ESTATES: {Fn::If: [HasProtectedEstates, {Ref: ProtectedEstates}, {Ref: AWS::NoValue}]}
          PLUMB_PROTECTED_ROLE_ARNS:
            Fn::If:
              - HasProtectedEstates
              - Fn::Sub: "${ProtectedPreviewRole.Arn},${ProtectedPlanRole.Arn},${ProtectedValidateRole.Arn},${ProtectedApplyRole.Arn}"
              - {Ref: AWS::NoValue}
          PLUMB_STATE_MACHINE: {Ref: Run}
          PLUMB_API_CONCURRENCY: {Ref: ApiConcurrency}
          PLUMB_DRIFT_CONCURRENCY: {Ref: DriftConcurrency}
          PLUMB_APPLY_ROLE_ARN: {Fn::GetAtt: [ApplyRole, Arn]}
          PLUMB_API: {Fn::GetAtt: [HttpApi, ApiEndpoint]}

  # BEGIN GENERATED each fetch: role.yaml
  FetchLog:
    Type: AWS::Logs::LogGroup
    DeletionPolicy: Delete
    UpdateReplacePolicy: Delete
    Properties: {RetentionInDays: {Ref: LogRetentionDays}}

  FetchRole:
    Type: AWS::IAM::Role
    Properties:
      Description: "Plumbline: the role of the fetch function"
      Path: {Fn::If: [HasRolePath, {Ref: RolePath}, {Ref: AWS::NoValue}]}
      PermissionsBoundary: {Fn::If: [HasPermissionsBoundary, {Ref: PermissionsBoundaryArn}, {Ref: AWS::NoValue}]}
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: lambda.amazonaws.com}
            Action: sts:AssumeRole
      Policies:
        - PolicyName: own
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Sid: Log
                Effect: Allow
                Action: [logs:CreateLogStream, logs:PutLogEvents]
                Resource: {Fn::GetAtt: [FetchLog, Arn]}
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
              - Sid: ReadObjects
                Effect: Allow
                Action: [s3:GetObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/settings/deployment.toml"}
                  - {Fn::Sub: "${Bucket.Arn}/providers/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/~uploads/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/~commits/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/bundles/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~origins/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~commits/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~parts/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~board/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~ledger/records/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~ledger/paths/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~ledger/branches/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~order/proposals/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~summaries/estates/*"}
              - Sid: WriteObjects
                Effect: Allow
                Action: [s3:PutObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/providers/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/~commits/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/bundles/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~origins/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~commits/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~parts/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~board/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~ledger/records/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~ledger/paths/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~ledger/branches/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~order/proposals/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~summaries/estates/*"}
  # END GENERATED
              - Sid: NoSchemas
                Effect: Deny
                Action: [s3:PutObject]
                # BEGIN GENERATED patterns deny_write fetch: Resource: {Fn::Sub: "${Bucket.Arn}/<pattern>"}
                Resource: {Fn::Sub: "${Bucket.Arn}/providers/~schemas/*"}
                # END GENERATED
              - Fn::If:
                  - HasTokenSecretArns
                  - {Sid: ReadTokens, Effect: Allow, Action: [secretsmanager:GetSecretValue], Resource: {Ref: TokenSecretArns}}
                  - {Ref: AWS::NoValue}
              - Fn::If:
                  - HasRepositorySubnetIds
                  - Sid: JoinVpc
                    Effect: Allow
                    Action:
                      - ec2:CreateNetworkInterface
                      - ec2:DeleteNetworkInterface
                      - ec2:DescribeNetworkInterfaces
                      - ec2:DescribeSubnets
                      - ec2:AssignPrivateIpAddresses
                      - ec2:UnassignPrivateIpAddresses
                    Resource: "*"
                    Condition: {"Null": {lambda:SourceFunctionArn: "true"}}
                  - {Ref: AWS::NoValue}

  FetchFunction:
    Type: AWS::Serverless::Function
    Properties:
      Description: "Downloads a commit and its modules into a source archive, and mirrors its providers"
      CodeUri: dist/fetch.zip
      Role: {Fn::GetAtt: [FetchRole, Arn]}
      # It holds archives in memory while it unpacks them, and may download provider packages of several hundred megabytes.
      MemorySize: {Fn::If: [HasLeastMemory, 512, 2048]}
      Timeout: 600
      EphemeralStorage: {Size: 2048}
      LoggingConfig: {LogGroup: {Ref: FetchLog}}
      VpcConfig:
        Fn::If: [HasRepositorySubnetIds, {SubnetIds: {Ref: RepositorySubnetIds}, SecurityGroupIds: {Ref: RepositorySecurityGroupIds}}, {Ref: AWS::NoValue}]
      Environment:
        Variables:
          PLUMB__STORE__S3__BUCKET: {Ref: Bucket}
          PLUMB__STORE__S3__REGION: {Ref: AWS::Region}
          PLUMB__STORE__S3__BUCKET_OWNER: {Ref: AWS::AccountId}
          PLUMB_API: {Fn::GetAtt: [HttpApi, ApiEndpoint]}
          PLUMB_WORKER_TIMEOUT_SECONDS: {Ref: WorkerTimeoutSeconds}
          PLUMB_PROTECTED_ESTATES: {Fn::If: [HasProtectedEstates, {Ref: ProtectedEstates}, {Ref: AWS::NoValue}]}
          PLUMB_WARM_PLAN: {Ref: PlanFunction}
          PLUMB_WARM_PROTECTED_PLAN: {Fn::If: [HasProtectedEstates, {Ref: ProtectedPlanFunction}, {Ref: AWS::NoValue}]}
          # Warming must not take one of the few executions that ApplyConcurrency allows.
          PLUMB_WARM_APPLY: {Fn::If: [ReservesConcurrency, {Ref: AWS::NoValue}, {Ref: ApplyFunction}]}
          PLUMB_WARM_PROTECTED_APPLY: {Fn::If: [WarmsProtectedApply, {Ref: ProtectedApplyFunction}, {Ref: AWS::NoValue}]}
      Layers: {Fn::If: [HasGitLayerArn, [{Ref: GitLayerArn}], {Ref: AWS::NoValue}]}

  # Lambda joins a VPC with the function's role, and wants these for every resource. The condition keeps them from the function's code.
  NetworkInterfacesPolicy:
    Type: AWS::IAM::ManagedPolicy
    Condition: HasSubnetIds
    Properties:
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Action:
              - ec2:CreateNetworkInterface
              - ec2:DeleteNetworkInterface
              - ec2:DescribeNetworkInterfaces
              - ec2:DescribeSubnets
              - ec2:AssignPrivateIpAddresses
              - ec2:UnassignPrivateIpAddresses
            Resource: "*"
            Condition: {"Null": {lambda:SourceFunctionArn: "true"}}
          # CodeBuild needs these in addition. The condition above does not restrict the code in a build.
          - Fn::If:
              - HasLongRunner
              - Effect: Allow
                Action: [ec2:DescribeDhcpOptions, ec2:DescribeSecurityGroups, ec2:DescribeVpcs]
                Resource: "*"
                Condition: {"Null": {lambda:SourceFunctionArn: "true"}}
              - {Ref: AWS::NoValue}
          - Fn::If:
              - HasLongRunner
              - Effect: Allow
                Action: [ec2:CreateNetworkInterfacePermission]
                Resource: {Fn::Sub: "arn:${AWS::Partition}:ec2:${AWS::Region}:${AWS::AccountId}:network-interface/*"}
                Condition: {StringEquals: {ec2:AuthorizedService: codebuild.amazonaws.com}}
              - {Ref: AWS::NoValue}

  # BEGIN GENERATED each worker: worker.yaml
  PreviewLog:
    Type: AWS::Logs::LogGroup
    DeletionPolicy: Delete
    UpdateReplacePolicy: Delete
    Properties: {RetentionInDays: {Ref: LogRetentionDays}}

  # This role runs unreviewed code. It has no use of PlanKey, and writes only a result that report treats as untrusted.
  PreviewRole:
    Type: AWS::IAM::Role
    Properties:
      Description: "Plumbline: the role of the preview function"
      Path: {Fn::If: [HasRolePath, {Fn::Sub: "${RolePath}plan/"}, {Ref: AWS::NoValue}]}
      PermissionsBoundary: {Fn::If: [HasPermissionsBoundary, {Ref: PermissionsBoundaryArn}, {Ref: AWS::NoValue}]}
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: lambda.amazonaws.com}
            Action: sts:AssumeRole
          - Fn::If:
              - HasLongRunner
              - Effect: Allow
                Principal: {Service: codebuild.amazonaws.com}
                Action: sts:AssumeRole
                Condition: {ArnEquals: {aws:SourceArn: {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-preview"}}}
              - {Ref: AWS::NoValue}
      Policies:
        - PolicyName: own
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Sid: Log
                Effect: Allow
                Action: [logs:CreateLogStream, logs:PutLogEvents]
                Resource: {Fn::GetAtt: [PreviewLog, Arn]}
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
              - Sid: ReadObjects
                Effect: Allow
                Action: [s3:GetObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/settings/deployment.toml"}
                  - {Fn::Sub: "${Bucket.Arn}/records/*"}
                  - {Fn::Sub: "${Bucket.Arn}/providers/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/bundles/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/*/clean"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~origins/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~parts/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~order/given/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~events/marks/*"}
              - Sid: WriteObjects
                Effect: Allow
                Action: [s3:PutObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/~previews/*"}
              - Sid: NoMacs
                Effect: Deny
                Action: [kms:GenerateMac, kms:VerifyMac]
                Resource: {Fn::GetAtt: [PlanKey, Arn]}
      ManagedPolicyArns:
        - Fn::If: [HasPlanPolicyArn, {Ref: PlanPolicyArn}, {Ref: AWS::NoValue}]
        - Fn::If: [HasSubnetIds, {Ref: NetworkInterfacesPolicy}, {Ref: AWS::NoValue}]

  PreviewFunction:
    Type: AWS::Serverless::Function
    Properties:
      Description: "Plans pull requests and other commits that are not to be applied"
      CodeUri: dist/preview.zip
      Role: {Fn::GetAtt: [PreviewRole, Arn]}
      MemorySize: {Ref: FunctionMemory}
      # The states that call a worker wait for a minute longer than this parameter's MaxValue.
      Timeout: {Ref: WorkerTimeoutSeconds}
      LoggingConfig: {LogGroup: {Ref: PreviewLog}}
      Environment:
        Variables:
          PLUMB__STORE__S3__BUCKET: {Ref: Bucket}
          PLUMB__STORE__S3__REGION: {Ref: AWS::Region}
          PLUMB__STORE__S3__BUCKET_OWNER: {Ref: AWS::AccountId}
          PLUMB_API: {Fn::GetAtt: [HttpApi, ApiEndpoint]}
          PLUMB_PROTECTED_ESTATES: {Fn::If: [HasProtectedEstates, {Ref: ProtectedEstates}, {Ref: AWS::NoValue}]}
          PLUMB_RECORDS_IN_EKS:
            Fn::If:
              - HasEksCluster
              - Fn::Sub: "{ managed_cluster = 'eks:${AWS::Region}/${EksCluster}', namespace = '${EksNamespace}', allow_insecure = ${EksAllowInsecure} }"
              - ""
          PLUMB_FUNCTION_ROLE_ARN: {Fn::GetAtt: [PreviewRole, Arn]}
          PLUMB_APPLY_ROLE_ARN: {Fn::GetAtt: [ApplyRole, Arn]}
          PLUMB_PROVIDER_STORAGE_MB: {Ref: ProviderStorage}
          PLUMB_PARALLELISM: {Ref: Parallelism}
          PLUMB_WORKER_TIMEOUT_SECONDS: {Ref: WorkerTimeoutSeconds}
          PLUMB_LONG_RUNNER_MINUTES: {Fn::If: [HasLongRunner, {Ref: LongRunnerTimeoutMinutes}, ""]}
      EphemeralStorage: {Size: {Fn::FindInMap: [Storage, {Ref: ProviderStorage}, Whole]}}
      VpcConfig: {Fn::If: [HasSubnetIds, {SubnetIds: {Ref: SubnetIds}, SecurityGroupIds: {Ref: SecurityGroupIds}}, {Ref: AWS::NoValue}]}
      Layers: {Fn::If: [HasPolicyLayer, [{Ref: PolicyLayerArn}], {Ref: AWS::NoValue}]}

  # The project has a fixed name, because the role has to name it before it exists.
  PreviewLongRunner:
    Type: AWS::CodeBuild::Project
    Condition: HasLongRunner
    Properties:
      Name: {Fn::Sub: "${AWS::StackName}-preview"}
      Description: "Plumbline: runs preview if it does not fit into a Lambda invocation"
      ServiceRole: {Fn::GetAtt: [PreviewRole, Arn]}
      Source: {Type: NO_SOURCE, BuildSpec: {Fn::FindInMap: [Build, LongRunner, Spec]}}
      Artifacts: {Type: NO_ARTIFACTS}
      TimeoutInMinutes: {Ref: LongRunnerTimeoutMinutes}
      Environment:
        Type: {Fn::If: [IsArm, ARM_CONTAINER, LINUX_CONTAINER]}
        Image: {Fn::If: [IsArm, {Fn::FindInMap: [BuildImage, arm64, Name]}, {Fn::FindInMap: [BuildImage, amd64, Name]}]}
        ComputeType: {Ref: LongRunnerComputeType}
        EnvironmentVariables: [{Name: PLUMB_FUNCTION, Value: {Ref: PreviewFunction}}]
      LogsConfig: {CloudWatchLogs: {Status: ENABLED, GroupName: {Ref: PreviewLog}, StreamName: long-runner}}
      VpcConfig: {Fn::If: [HasSubnetIds, {VpcId: {Ref: VpcId}, Subnets: {Ref: SubnetIds}, SecurityGroupIds: {Ref: SecurityGroupIds}}, {Ref: AWS::NoValue}]}

  PreviewLongRunnerPolicy:
    Type: AWS::IAM::Policy
    Condition: HasLongRunner
    Properties:
      PolicyName: LongRunner
      Roles: [{Ref: PreviewRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - {Effect: Allow, Action: [lambda:GetFunction], Resource: {Fn::GetAtt: [PreviewFunction, Arn]}}
          - {Effect: Allow, Action: [logs:CreateLogGroup], Resource: {Fn::GetAtt: [PreviewLog, Arn]}}
          - {Effect: Allow, Action: [codebuild:BatchGetBuilds], Resource: {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-preview"}}
          - Fn::If:
              - HasPolicyLayer
              - {Effect: Allow, Action: [lambda:GetLayerVersion], Resource: {Ref: PolicyLayerArn}}
              - {Ref: AWS::NoValue}

  PlanLog:
    Type: AWS::Logs::LogGroup
    DeletionPolicy: Delete
    UpdateReplacePolicy: Delete
    Properties: {RetentionInDays: {Ref: LogRetentionDays}}

  PlanRole:
    Type: AWS::IAM::Role
    Properties:
      Description: "Plumbline: the role of the plan function"
      Path: {Fn::If: [HasRolePath, {Fn::Sub: "${RolePath}plan/"}, {Ref: AWS::NoValue}]}
      PermissionsBoundary: {Fn::If: [HasPermissionsBoundary, {Ref: PermissionsBoundaryArn}, {Ref: AWS::NoValue}]}
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: lambda.amazonaws.com}
            Action: sts:AssumeRole
          - Fn::If:
              - HasLongRunner
              - Effect: Allow
                Principal: {Service: codebuild.amazonaws.com}
                Action: sts:AssumeRole
                Condition: {ArnEquals: {aws:SourceArn: {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-plan"}}}
              - {Ref: AWS::NoValue}
      Policies:
        - PolicyName: own
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Sid: Log
                Effect: Allow
                Action: [logs:CreateLogStream, logs:PutLogEvents]
                Resource: {Fn::GetAtt: [PlanLog, Arn]}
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
              - Sid: ReadObjects
                Effect: Allow
                Action: [s3:GetObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/settings/deployment.toml"}
                  - {Fn::Sub: "${Bucket.Arn}/records/*"}
                  - {Fn::Sub: "${Bucket.Arn}/providers/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/bundles/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/*/plans/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/*/clean"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~origins/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~parts/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~events/index/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~events/directory"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~events/marks/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~inventory/*"}
              - Sid: WriteObjects
                Effect: Allow
                Action: [s3:PutObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/*/plans/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/*/clean"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~events/index/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~inventory/*"}
              - Sid: MakeMacs
                Effect: Allow
                Action: [kms:GenerateMac]
                Resource: {Fn::GetAtt: [PlanKey, Arn]}
              - Sid: NoOtherMacs
                Effect: Deny
                Action: [kms:VerifyMac]
                Resource: {Fn::GetAtt: [PlanKey, Arn]}
      ManagedPolicyArns:
        - Fn::If: [HasPlanPolicyArn, {Ref: PlanPolicyArn}, {Ref: AWS::NoValue}]
        - Fn::If: [HasSubnetIds, {Ref: NetworkInterfacesPolicy}, {Ref: AWS::NoValue}]

  PlanFunction:
    Type: AWS::Serverless::Function
    Properties:
      Description: "Makes and signs saved plans, and checks for drift"
      CodeUri: dist/plan.zip
      Role: {Fn::GetAtt: [PlanRole, Arn]}
      MemorySize: {Ref: FunctionMemory}
      # The states that call a worker wait for a minute longer than this parameter's MaxValue.
      Timeout: {Ref: WorkerTimeoutSeconds}
      LoggingConfig: {LogGroup: {Ref: PlanLog}}
      Environment:
        Variables:
          PLUMB__STORE__S3__BUCKET: {Ref: Bucket}
          PLUMB__STORE__S3__REGION: {Ref: AWS::Region}
          PLUMB__STORE__S3__BUCKET_OWNER: {Ref: AWS::AccountId}
          PLUMB_API: {Fn::GetAtt: [HttpApi, ApiEndpoint]}
          PLUMB__PLANS__HMAC_KEY: {Fn::GetAtt: [PlanKey, Arn]}
          PLUMB_PROTECTED_ESTATES: {Fn::If: [HasProtectedEstates, {Ref: ProtectedEstates}, {Ref: AWS::NoValue}]}
          PLUMB_RECORDS_IN_EKS:
            Fn::If:
              - HasEksCluster
              - Fn::Sub: "{ managed_cluster = 'eks:${AWS::Region}/${EksCluster}', namespace = '${EksNamespace}', allow_insecure = ${EksAllowInsecure} }"
              - ""
          PLUMB_FUNCTION_ROLE_ARN: {Fn::GetAtt: [PlanRole, Arn]}
          PLUMB_APPLY_ROLE_ARN: {Fn::GetAtt: [ApplyRole, Arn]}
          PLUMB_PROVIDER_STORAGE_MB: {Ref: ProviderStorage}
          PLUMB_PARALLELISM: {Ref: Parallelism}
          PLUMB_WORKER_TIMEOUT_SECONDS: {Ref: WorkerTimeoutSeconds}
          PLUMB_LONG_RUNNER_MINUTES: {Fn::If: [HasLongRunner, {Ref: LongRunnerTimeoutMinutes}, ""]}
      EphemeralStorage: {Size: {Fn::FindInMap: [Storage, {Ref: ProviderStorage}, Whole]}}
      VpcConfig: {Fn::If: [HasSubnetIds, {SubnetIds: {Ref: SubnetIds}, SecurityGroupIds: {Ref: SecurityGroupIds}}, {Ref: AWS::NoValue}]}
      Layers: {Fn::If: [HasPolicyLayer, [{Ref: PolicyLayerArn}], {Ref: AWS::NoValue}]}

  # The project has a fixed name, because the role has to name it before it exists.
  PlanLongRunner:
    Type: AWS::CodeBuild::Project
    Condition: HasLongRunner
    Properties:
      Name: {Fn::Sub: "${AWS::StackName}-plan"}
      Description: "Plumbline: runs plan if it does not fit into a Lambda invocation"
      ServiceRole: {Fn::GetAtt: [PlanRole, Arn]}
      Source: {Type: NO_SOURCE, BuildSpec: {Fn::FindInMap: [Build, LongRunner, Spec]}}
      Artifacts: {Type: NO_ARTIFACTS}
      TimeoutInMinutes: {Ref: LongRunnerTimeoutMinutes}
      Environment:
        Type: {Fn::If: [IsArm, ARM_CONTAINER, LINUX_CONTAINER]}
        Image: {Fn::If: [IsArm, {Fn::FindInMap: [BuildImage, arm64, Name]}, {Fn::FindInMap: [BuildImage, amd64, Name]}]}
        ComputeType: {Ref: LongRunnerComputeType}
        EnvironmentVariables: [{Name: PLUMB_FUNCTION, Value: {Ref: PlanFunction}}]
      LogsConfig: {CloudWatchLogs: {Status: ENABLED, GroupName: {Ref: PlanLog}, StreamName: long-runner}}
      VpcConfig: {Fn::If: [HasSubnetIds, {VpcId: {Ref: VpcId}, Subnets: {Ref: SubnetIds}, SecurityGroupIds: {Ref: SecurityGroupIds}}, {Ref: AWS::NoValue}]}

  PlanLongRunnerPolicy:
    Type: AWS::IAM::Policy
    Condition: HasLongRunner
    Properties:
      PolicyName: LongRunner
      Roles: [{Ref: PlanRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - {Effect: Allow, Action: [lambda:GetFunction], Resource: {Fn::GetAtt: [PlanFunction, Arn]}}
          - {Effect: Allow, Action: [logs:CreateLogGroup], Resource: {Fn::GetAtt: [PlanLog, Arn]}}
          - {Effect: Allow, Action: [codebuild:BatchGetBuilds], Resource: {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-plan"}}
          - Fn::If:
              - HasPolicyLayer
              - {Effect: Allow, Action: [lambda:GetLayerVersion], Resource: {Ref: PolicyLayerArn}}
              - {Ref: AWS::NoValue}

  ValidateLog:
    Type: AWS::Logs::LogGroup
    DeletionPolicy: Delete
    UpdateReplacePolicy: Delete
    Properties: {RetentionInDays: {Ref: LogRetentionDays}}

  ValidateRole:
    Type: AWS::IAM::Role
    Properties:
      Description: "Plumbline: the role of the validate function"
      Path: {Fn::If: [HasRolePath, {Fn::Sub: "${RolePath}plan/"}, {Ref: AWS::NoValue}]}
      PermissionsBoundary: {Fn::If: [HasPermissionsBoundary, {Ref: PermissionsBoundaryArn}, {Ref: AWS::NoValue}]}
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: lambda.amazonaws.com}
            Action: sts:AssumeRole
          - Fn::If:
              - HasLongRunner
              - Effect: Allow
                Principal: {Service: codebuild.amazonaws.com}
                Action: sts:AssumeRole
                Condition: {ArnEquals: {aws:SourceArn: {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-validate"}}}
              - {Ref: AWS::NoValue}
      Policies:
        - PolicyName: own
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Sid: Log
                Effect: Allow
                Action: [logs:CreateLogStream, logs:PutLogEvents]
                Resource: {Fn::GetAtt: [ValidateLog, Arn]}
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
              - Sid: ReadObjects
                Effect: Allow
                Action: [s3:GetObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/settings/deployment.toml"}
                  - {Fn::Sub: "${Bucket.Arn}/records/*"}
                  - {Fn::Sub: "${Bucket.Arn}/providers/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/bundles/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/*/plans/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~origins/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~parts/*"}
              - Sid: WriteObjects
                Effect: Allow
                Action: [s3:PutObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
              - Sid: VerifyMacs
                Effect: Allow
                Action: [kms:VerifyMac]
                Resource: {Fn::GetAtt: [PlanKey, Arn]}
              - Sid: NoOtherMacs
                Effect: Deny
                Action: [kms:GenerateMac]
                Resource: {Fn::GetAtt: [PlanKey, Arn]}
      ManagedPolicyArns:
        - Fn::If: [HasPlanPolicyArn, {Ref: PlanPolicyArn}, {Ref: AWS::NoValue}]
        - Fn::If: [HasSubnetIds, {Ref: NetworkInterfacesPolicy}, {Ref: AWS::NoValue}]

  ValidateFunction:
    Type: AWS::Serverless::Function
    Properties:
      Description: "Checks that a saved plan can still be applied"
      CodeUri: dist/validate.zip
      Role: {Fn::GetAtt: [ValidateRole, Arn]}
      MemorySize: {Ref: FunctionMemory}
      # The states that call a worker wait for a minute longer than this parameter's MaxValue.
      Timeout: {Ref: WorkerTimeoutSeconds}
      LoggingConfig: {LogGroup: {Ref: ValidateLog}}
      Environment:
        Variables:
          PLUMB__STORE__S3__BUCKET: {Ref: Bucket}
          PLUMB__STORE__S3__REGION: {Ref: AWS::Region}
          PLUMB__STORE__S3__BUCKET_OWNER: {Ref: AWS::AccountId}
          PLUMB_API: {Fn::GetAtt: [HttpApi, ApiEndpoint]}
          PLUMB__PLANS__HMAC_KEY: {Fn::GetAtt: [PlanKey, Arn]}
          PLUMB_PROTECTED_ESTATES: {Fn::If: [HasProtectedEstates, {Ref: ProtectedEstates}, {Ref: AWS::NoValue}]}
          PLUMB_RECORDS_IN_EKS:
            Fn::If:
              - HasEksCluster
              - Fn::Sub: "{ managed_cluster = 'eks:${AWS::Region}/${EksCluster}', namespace = '${EksNamespace}', allow_insecure = ${EksAllowInsecure} }"
              - ""
          PLUMB_FUNCTION_ROLE_ARN: {Fn::GetAtt: [ValidateRole, Arn]}
          PLUMB_APPLY_ROLE_ARN: {Fn::GetAtt: [ApplyRole, Arn]}
          PLUMB_PROVIDER_STORAGE_MB: {Ref: ProviderStorage}
          PLUMB_PARALLELISM: {Ref: Parallelism}
          PLUMB_WORKER_TIMEOUT_SECONDS: {Ref: WorkerTimeoutSeconds}
          PLUMB_LONG_RUNNER_MINUTES: {Fn::If: [HasLongRunner, {Ref: LongRunnerTimeoutMinutes}, ""]}
      EphemeralStorage: {Size: {Fn::FindInMap: [Storage, {Ref: ProviderStorage}, Whole]}}
      VpcConfig: {Fn::If: [HasSubnetIds, {SubnetIds: {Ref: SubnetIds}, SecurityGroupIds: {Ref: SecurityGroupIds}}, {Ref: AWS::NoValue}]}

  # The project has a fixed name, because the role has to name it before it exists.
  ValidateLongRunner:
    Type: AWS::CodeBuild::Project
    Condition: HasLongRunner
    Properties:
      Name: {Fn::Sub: "${AWS::StackName}-validate"}
      Description: "Plumbline: runs validate if it does not fit into a Lambda invocation"
      ServiceRole: {Fn::GetAtt: [ValidateRole, Arn]}
      Source: {Type: NO_SOURCE, BuildSpec: {Fn::FindInMap: [Build, LongRunner, Spec]}}
      Artifacts: {Type: NO_ARTIFACTS}
      TimeoutInMinutes: {Ref: LongRunnerTimeoutMinutes}
      Environment:
        Type: {Fn::If: [IsArm, ARM_CONTAINER, LINUX_CONTAINER]}
        Image: {Fn::If: [IsArm, {Fn::FindInMap: [BuildImage, arm64, Name]}, {Fn::FindInMap: [BuildImage, amd64, Name]}]}
        ComputeType: {Ref: LongRunnerComputeType}
        EnvironmentVariables: [{Name: PLUMB_FUNCTION, Value: {Ref: ValidateFunction}}]
      LogsConfig: {CloudWatchLogs: {Status: ENABLED, GroupName: {Ref: ValidateLog}, StreamName: long-runner}}
      VpcConfig: {Fn::If: [HasSubnetIds, {VpcId: {Ref: VpcId}, Subnets: {Ref: SubnetIds}, SecurityGroupIds: {Ref: SecurityGroupIds}}, {Ref: AWS::NoValue}]}

  ValidateLongRunnerPolicy:
    Type: AWS::IAM::Policy
    Condition: HasLongRunner
    Properties:
      PolicyName: LongRunner
      Roles: [{Ref: ValidateRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - {Effect: Allow, Action: [lambda:GetFunction], Resource: {Fn::GetAtt: [ValidateFunction, Arn]}}
          - {Effect: Allow, Action: [logs:CreateLogGroup], Resource: {Fn::GetAtt: [ValidateLog, Arn]}}
          - {Effect: Allow, Action: [codebuild:BatchGetBuilds], Resource: {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-validate"}}

  ApplyLog:
    Type: AWS::Logs::LogGroup
    DeletionPolicy: Delete
    UpdateReplacePolicy: Delete
    Properties: {RetentionInDays: {Ref: LogRetentionDays}}

  ApplyRole:
    Type: AWS::IAM::Role
    Properties:
      Description: "Plumbline: the role of the apply function"
      Path: {Fn::If: [HasRolePath, {Fn::Sub: "${RolePath}apply/"}, {Ref: AWS::NoValue}]}
      PermissionsBoundary: {Fn::If: [HasPermissionsBoundary, {Ref: PermissionsBoundaryArn}, {Ref: AWS::NoValue}]}
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: lambda.amazonaws.com}
            Action: sts:AssumeRole
          - Fn::If:
              - HasLongRunner
              - Effect: Allow
                Principal: {Service: codebuild.amazonaws.com}
                Action: sts:AssumeRole
                Condition: {ArnEquals: {aws:SourceArn: {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-apply"}}}
              - {Ref: AWS::NoValue}
      Policies:
        - PolicyName: own
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Sid: Log
                Effect: Allow
                Action: [logs:CreateLogStream, logs:PutLogEvents]
                Resource: {Fn::GetAtt: [ApplyLog, Arn]}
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
              - Sid: ReadObjects
                Effect: Allow
                Action: [s3:GetObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/settings/deployment.toml"}
                  - {Fn::Sub: "${Bucket.Arn}/records/*"}
                  - {Fn::Sub: "${Bucket.Arn}/providers/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/bundles/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/*/plans/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/approval"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~origins/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~parts/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~events/index/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~inventory/*"}
              - Sid: WriteObjects
                Effect: Allow
                Action: [s3:PutObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/records/*"}
                  - {Fn::Sub: "${Bucket.Arn}/providers/~schemas/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~events/index/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~inventory/*"}
              - Sid: DeleteRecords
                Effect: Allow
                Action: [s3:DeleteObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/records/*"}
              - Sid: VerifyMacs
                Effect: Allow
                Action: [kms:VerifyMac]
                Resource: {Fn::GetAtt: [PlanKey, Arn]}
              - Sid: NoOtherMacs
                Effect: Deny
                Action: [kms:GenerateMac]
                Resource: {Fn::GetAtt: [PlanKey, Arn]}
      ManagedPolicyArns:
        - Fn::If: [HasApplyPolicyArn, {Ref: ApplyPolicyArn}, {Ref: AWS::NoValue}]
        - Fn::If: [HasSubnetIds, {Ref: NetworkInterfacesPolicy}, {Ref: AWS::NoValue}]

  ApplyFunction:
    Type: AWS::Serverless::Function
    Properties:
      Description: "Applies a saved plan"
      CodeUri: dist/apply.zip
      Role: {Fn::GetAtt: [ApplyRole, Arn]}
      MemorySize: {Ref: FunctionMemory}
      # The states that call a worker wait for a minute longer than this parameter's MaxValue.
      Timeout: {Ref: WorkerTimeoutSeconds}
      LoggingConfig: {LogGroup: {Ref: ApplyLog}}
      Environment:
        Variables:
          PLUMB__STORE__S3__BUCKET: {Ref: Bucket}
          PLUMB__STORE__S3__REGION: {Ref: AWS::Region}
          PLUMB__STORE__S3__BUCKET_OWNER: {Ref: AWS::AccountId}
          PLUMB_API: {Fn::GetAtt: [HttpApi, ApiEndpoint]}
          PLUMB__PLANS__HMAC_KEY: {Fn::GetAtt: [PlanKey, Arn]}
          PLUMB_PROTECTED_ESTATES: {Fn::If: [HasProtectedEstates, {Ref: ProtectedEstates}, {Ref: AWS::NoValue}]}
          PLUMB_RECORDS_IN_EKS:
            Fn::If:
              - HasEksCluster
              - Fn::Sub: "{ managed_cluster = 'eks:${AWS::Region}/${EksCluster}', namespace = '${EksNamespace}', allow_insecure = ${EksAllowInsecure} }"
              - ""
          PLUMB_FUNCTION_ROLE_ARN: {Fn::GetAtt: [ApplyRole, Arn]}
          PLUMB_APPLY_ROLE_ARN: {Fn::GetAtt: [ApplyRole, Arn]}
          PLUMB_PROVIDER_STORAGE_MB: {Ref: ProviderStorage}
          PLUMB_PARALLELISM: {Ref: Parallelism}
          PLUMB_WORKER_TIMEOUT_SECONDS: {Ref: WorkerTimeoutSeconds}
          PLUMB_LONG_RUNNER_MINUTES: {Fn::If: [HasLongRunner, {Ref: LongRunnerTimeoutMinutes}, ""]}
      EphemeralStorage: {Size: {Fn::FindInMap: [Storage, {Ref: ProviderStorage}, Whole]}}
      VpcConfig: {Fn::If: [HasSubnetIds, {SubnetIds: {Ref: SubnetIds}, SecurityGroupIds: {Ref: SecurityGroupIds}}, {Ref: AWS::NoValue}]}
      ReservedConcurrentExecutions: {Fn::If: [ReservesConcurrency, {Ref: ApplyConcurrency}, {Ref: AWS::NoValue}]}

  # The project has a fixed name, because the role has to name it before it exists.
  ApplyLongRunner:
    Type: AWS::CodeBuild::Project
    Condition: HasLongRunner
    Properties:
      Name: {Fn::Sub: "${AWS::StackName}-apply"}
      Description: "Plumbline: runs apply if it does not fit into a Lambda invocation"
      ServiceRole: {Fn::GetAtt: [ApplyRole, Arn]}
      Source: {Type: NO_SOURCE, BuildSpec: {Fn::FindInMap: [Build, LongRunner, Spec]}}
      Artifacts: {Type: NO_ARTIFACTS}
      TimeoutInMinutes: {Ref: LongRunnerTimeoutMinutes}
      Environment:
        Type: {Fn::If: [IsArm, ARM_CONTAINER, LINUX_CONTAINER]}
        Image: {Fn::If: [IsArm, {Fn::FindInMap: [BuildImage, arm64, Name]}, {Fn::FindInMap: [BuildImage, amd64, Name]}]}
        ComputeType: {Ref: LongRunnerComputeType}
        EnvironmentVariables: [{Name: PLUMB_FUNCTION, Value: {Ref: ApplyFunction}}]
      LogsConfig: {CloudWatchLogs: {Status: ENABLED, GroupName: {Ref: ApplyLog}, StreamName: long-runner}}
      VpcConfig: {Fn::If: [HasSubnetIds, {VpcId: {Ref: VpcId}, Subnets: {Ref: SubnetIds}, SecurityGroupIds: {Ref: SecurityGroupIds}}, {Ref: AWS::NoValue}]}

  ApplyLongRunnerPolicy:
    Type: AWS::IAM::Policy
    Condition: HasLongRunner
    Properties:
      PolicyName: LongRunner
      Roles: [{Ref: ApplyRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - {Effect: Allow, Action: [lambda:GetFunction], Resource: {Fn::GetAtt: [ApplyFunction, Arn]}}
          - {Effect: Allow, Action: [logs:CreateLogGroup], Resource: {Fn::GetAtt: [ApplyLog, Arn]}}
          - {Effect: Allow, Action: [codebuild:BatchGetBuilds], Resource: {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-apply"}}

  ProtectedPreviewLog:
    Type: AWS::Logs::LogGroup
    Condition: HasProtectedEstates
    DeletionPolicy: Delete
    UpdateReplacePolicy: Delete
    Properties: {RetentionInDays: {Ref: LogRetentionDays}}

  # This role runs unreviewed code. It has no use of ProtectedPlanKey, and writes only a result that report treats as untrusted.
  ProtectedPreviewRole:
    Type: AWS::IAM::Role
    Condition: HasProtectedEstates
    Properties:
      Description: "Plumbline: the role of the protected-preview function"
      Path: {Fn::If: [HasRolePath, {Fn::Sub: "${RolePath}protected/plan/"}, {Ref: AWS::NoValue}]}
      PermissionsBoundary: {Fn::If: [HasPermissionsBoundary, {Ref: PermissionsBoundaryArn}, {Ref: AWS::NoValue}]}
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: lambda.amazonaws.com}
            Action: sts:AssumeRole
          - Fn::If:
              - HasLongRunner
              - Effect: Allow
                Principal: {Service: codebuild.amazonaws.com}
                Action: sts:AssumeRole
                Condition: {ArnEquals: {aws:SourceArn: {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-protected-preview"}}}
              - {Ref: AWS::NoValue}
      Policies:
        - PolicyName: own
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Sid: Log
                Effect: Allow
                Action: [logs:CreateLogStream, logs:PutLogEvents]
                Resource: {Fn::GetAtt: [ProtectedPreviewLog, Arn]}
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
              - Sid: ReadObjects
                Effect: Allow
                Action: [s3:GetObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/settings/deployment.toml"}
                  - {Fn::Sub: "${Bucket.Arn}/records/*"}
                  - {Fn::Sub: "${Bucket.Arn}/providers/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/bundles/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/*/clean"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~origins/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~parts/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~order/given/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~events/marks/*"}
              - Sid: WriteObjects
                Effect: Allow
                Action: [s3:PutObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/~previews/*"}
              - Sid: NoMacs
                Effect: Deny
                Action: [kms:GenerateMac, kms:VerifyMac]
                Resource: {Fn::GetAtt: [ProtectedPlanKey, Arn]}
              - Sid: NoStandardMacs
                Effect: Deny
                Action: [kms:GenerateMac, kms:VerifyMac]
                Resource: {Fn::GetAtt: [PlanKey, Arn]}
              - Sid: NoStandardCaches
                Effect: Deny
                Action: "s3:*"
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/records/~owners/*"}
              - Sid: NoDeletes
                Effect: Deny
                Action: s3:DeleteObject
                Resource: {Fn::Sub: "${Bucket.Arn}/*"}
      ManagedPolicyArns:
        - Fn::If: [HasProtectedPlanPolicyArn, {Ref: ProtectedPlanPolicyArn}, {Ref: AWS::NoValue}]
        - Fn::If: [HasSubnetIds, {Ref: NetworkInterfacesPolicy}, {Ref: AWS::NoValue}]

  ProtectedPreviewFunction:
    Type: AWS::Serverless::Function
    Condition: HasProtectedEstates
    Properties:
      Description: "Plans pull requests and other commits that are not to be applied"
      CodeUri: dist/preview.zip
      Role: {Fn::GetAtt: [ProtectedPreviewRole, Arn]}
      MemorySize: {Ref: FunctionMemory}
      # The states that call a worker wait for a minute longer than this parameter's MaxValue.
      Timeout: {Ref: WorkerTimeoutSeconds}
      LoggingConfig: {LogGroup: {Ref: ProtectedPreviewLog}}
      Environment:
        Variables:
          PLUMB__STORE__S3__BUCKET: {Ref: Bucket}
          PLUMB__STORE__S3__REGION: {Ref: AWS::Region}
          PLUMB__STORE__S3__BUCKET_OWNER: {Ref: AWS::AccountId}
          PLUMB_API: {Fn::GetAtt: [HttpApi, ApiEndpoint]}
          PLUMB_PROTECTED_ESTATES: {Ref: ProtectedEstates}
          PLUMB_FUNCTION_ROLE_ARN: {Fn::GetAtt: [ProtectedPreviewRole, Arn]}
          PLUMB_APPLY_ROLE_ARN: {Fn::GetAtt: [ProtectedApplyRole, Arn]}
          PLUMB_PROVIDER_STORAGE_MB: {Ref: ProviderStorage}
          PLUMB_PARALLELISM: {Ref: Parallelism}
          PLUMB_WORKER_TIMEOUT_SECONDS: {Ref: WorkerTimeoutSeconds}
          PLUMB_LONG_RUNNER_MINUTES: {Fn::If: [HasLongRunner, {Ref: LongRunnerTimeoutMinutes}, ""]}
      EphemeralStorage: {Size: {Fn::FindInMap: [Storage, {Ref: ProviderStorage}, Whole]}}
      VpcConfig: {Fn::If: [HasSubnetIds, {SubnetIds: {Ref: SubnetIds}, SecurityGroupIds: {Ref: SecurityGroupIds}}, {Ref: AWS::NoValue}]}
      Layers: {Fn::If: [HasPolicyLayer, [{Ref: PolicyLayerArn}], {Ref: AWS::NoValue}]}

  # The project has a fixed name, because the role has to name it before it exists.
  ProtectedPreviewLongRunner:
    Type: AWS::CodeBuild::Project
    Condition: HasProtectedLongRunner
    Properties:
      Name: {Fn::Sub: "${AWS::StackName}-protected-preview"}
      Description: "Plumbline: runs protected-preview if it does not fit into a Lambda invocation"
      ServiceRole: {Fn::GetAtt: [ProtectedPreviewRole, Arn]}
      Source: {Type: NO_SOURCE, BuildSpec: {Fn::FindInMap: [Build, LongRunner, Spec]}}
      Artifacts: {Type: NO_ARTIFACTS}
      TimeoutInMinutes: {Ref: LongRunnerTimeoutMinutes}
      Environment:
        Type: {Fn::If: [IsArm, ARM_CONTAINER, LINUX_CONTAINER]}
        Image: {Fn::If: [IsArm, {Fn::FindInMap: [BuildImage, arm64, Name]}, {Fn::FindInMap: [BuildImage, amd64, Name]}]}
        ComputeType: {Ref: LongRunnerComputeType}
        EnvironmentVariables: [{Name: PLUMB_FUNCTION, Value: {Ref: ProtectedPreviewFunction}}]
      LogsConfig: {CloudWatchLogs: {Status: ENABLED, GroupName: {Ref: ProtectedPreviewLog}, StreamName: long-runner}}
      VpcConfig: {Fn::If: [HasSubnetIds, {VpcId: {Ref: VpcId}, Subnets: {Ref: SubnetIds}, SecurityGroupIds: {Ref: SecurityGroupIds}}, {Ref: AWS::NoValue}]}

  ProtectedPreviewLongRunnerPolicy:
    Type: AWS::IAM::Policy
    Condition: HasProtectedLongRunner
    Properties:
      PolicyName: LongRunner
      Roles: [{Ref: ProtectedPreviewRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - {Effect: Allow, Action: [lambda:GetFunction], Resource: {Fn::GetAtt: [ProtectedPreviewFunction, Arn]}}
          - {Effect: Allow, Action: [logs:CreateLogGroup], Resource: {Fn::GetAtt: [ProtectedPreviewLog, Arn]}}
          - {Effect: Allow, Action: [codebuild:BatchGetBuilds], Resource: {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-protected-preview"}}
          - Fn::If:
              - HasPolicyLayer
              - {Effect: Allow, Action: [lambda:GetLayerVersion], Resource: {Ref: PolicyLayerArn}}
              - {Ref: AWS::NoValue}

  ProtectedPlanLog:
    Type: AWS::Logs::LogGroup
    Condition: HasProtectedEstates
    DeletionPolicy: Delete
    UpdateReplacePolicy: Delete
    Properties: {RetentionInDays: {Ref: LogRetentionDays}}

  ProtectedPlanRole:
    Type: AWS::IAM::Role
    Condition: HasProtectedEstates
    Properties:
      Description: "Plumbline: the role of the protected-plan function"
      Path: {Fn::If: [HasRolePath, {Fn::Sub: "${RolePath}protected/plan/"}, {Ref: AWS::NoValue}]}
      PermissionsBoundary: {Fn::If: [HasPermissionsBoundary, {Ref: PermissionsBoundaryArn}, {Ref: AWS::NoValue}]}
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: lambda.amazonaws.com}
            Action: sts:AssumeRole
          - Fn::If:
              - HasLongRunner
              - Effect: Allow
                Principal: {Service: codebuild.amazonaws.com}
                Action: sts:AssumeRole
                Condition: {ArnEquals: {aws:SourceArn: {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-protected-plan"}}}
              - {Ref: AWS::NoValue}
      Policies:
        - PolicyName: own
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Sid: Log
                Effect: Allow
                Action: [logs:CreateLogStream, logs:PutLogEvents]
                Resource: {Fn::GetAtt: [ProtectedPlanLog, Arn]}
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
              - Sid: ReadObjects
                Effect: Allow
                Action: [s3:GetObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/settings/deployment.toml"}
                  - {Fn::Sub: "${Bucket.Arn}/records/*"}
                  - {Fn::Sub: "${Bucket.Arn}/providers/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/bundles/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/*/plans/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/*/clean"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~origins/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~parts/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~events/index/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~events/directory"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~events/marks/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~inventory/*"}
              - Sid: WriteObjects
                Effect: Allow
                Action: [s3:PutObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/*/plans/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/*/clean"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~events/index/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~inventory/*"}
                  - {Fn::Sub: "${Bucket.Arn}/records/~shared/*"}
              - Sid: MakeMacs
                Effect: Allow
                Action: [kms:GenerateMac]
                Resource: {Fn::GetAtt: [ProtectedPlanKey, Arn]}
              - Sid: NoOtherMacs
                Effect: Deny
                Action: [kms:VerifyMac]
                Resource: {Fn::GetAtt: [ProtectedPlanKey, Arn]}
              - Sid: NoStandardMacs
                Effect: Deny
                Action: [kms:GenerateMac, kms:VerifyMac]
                Resource: {Fn::GetAtt: [PlanKey, Arn]}
              - Sid: NoStandardCaches
                Effect: Deny
                Action: "s3:*"
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/records/~owners/*"}
              - Sid: NoDeletes
                Effect: Deny
                Action: s3:DeleteObject
                Resource: {Fn::Sub: "${Bucket.Arn}/*"}
              - Sid: NoWritesToSharedFolders
                Effect: Deny
                Action: s3:PutObject
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/~*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~*/state"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/recent/*"}
              - Sid: NoReadsOfPreviewsOrUploads
                Effect: Deny
                Action: s3:GetObject
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/providers/~previews/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/~*"}
      ManagedPolicyArns:
        - Fn::If: [HasProtectedPlanPolicyArn, {Ref: ProtectedPlanPolicyArn}, {Ref: AWS::NoValue}]
        - Fn::If: [HasSubnetIds, {Ref: NetworkInterfacesPolicy}, {Ref: AWS::NoValue}]

  ProtectedPlanFunction:
    Type: AWS::Serverless::Function
    Condition: HasProtectedEstates
    Properties:
      Description: "Makes and signs saved plans, and checks for drift"
      CodeUri: dist/plan.zip
      Role: {Fn::GetAtt: [ProtectedPlanRole, Arn]}
      MemorySize: {Ref: FunctionMemory}
      # The states that call a worker wait for a minute longer than this parameter's MaxValue.
      Timeout: {Ref: WorkerTimeoutSeconds}
      LoggingConfig: {LogGroup: {Ref: ProtectedPlanLog}}
      Environment:
        Variables:
          PLUMB__STORE__S3__BUCKET: {Ref: Bucket}
          PLUMB__STORE__S3__REGION: {Ref: AWS::Region}
          PLUMB__STORE__S3__BUCKET_OWNER: {Ref: AWS::AccountId}
          PLUMB_API: {Fn::GetAtt: [HttpApi, ApiEndpoint]}
          PLUMB__PLANS__HMAC_KEY: {Fn::GetAtt: [ProtectedPlanKey, Arn]}
          PLUMB_PROTECTED_ESTATES: {Ref: ProtectedEstates}
          PLUMB_FUNCTION_ROLE_ARN: {Fn::GetAtt: [ProtectedPlanRole, Arn]}
          PLUMB_APPLY_ROLE_ARN: {Fn::GetAtt: [ProtectedApplyRole, Arn]}
          PLUMB_PROVIDER_STORAGE_MB: {Ref: ProviderStorage}
          PLUMB_PARALLELISM: {Ref: Parallelism}
          PLUMB_WORKER_TIMEOUT_SECONDS: {Ref: WorkerTimeoutSeconds}
          PLUMB_LONG_RUNNER_MINUTES: {Fn::If: [HasLongRunner, {Ref: LongRunnerTimeoutMinutes}, ""]}
      EphemeralStorage: {Size: {Fn::FindInMap: [Storage, {Ref: ProviderStorage}, Whole]}}
      VpcConfig: {Fn::If: [HasSubnetIds, {SubnetIds: {Ref: SubnetIds}, SecurityGroupIds: {Ref: SecurityGroupIds}}, {Ref: AWS::NoValue}]}
      Layers: {Fn::If: [HasPolicyLayer, [{Ref: PolicyLayerArn}], {Ref: AWS::NoValue}]}

  # The project has a fixed name, because the role has to name it before it exists.
  ProtectedPlanLongRunner:
    Type: AWS::CodeBuild::Project
    Condition: HasProtectedLongRunner
    Properties:
      Name: {Fn::Sub: "${AWS::StackName}-protected-plan"}
      Description: "Plumbline: runs protected-plan if it does not fit into a Lambda invocation"
      ServiceRole: {Fn::GetAtt: [ProtectedPlanRole, Arn]}
      Source: {Type: NO_SOURCE, BuildSpec: {Fn::FindInMap: [Build, LongRunner, Spec]}}
      Artifacts: {Type: NO_ARTIFACTS}
      TimeoutInMinutes: {Ref: LongRunnerTimeoutMinutes}
      Environment:
        Type: {Fn::If: [IsArm, ARM_CONTAINER, LINUX_CONTAINER]}
        Image: {Fn::If: [IsArm, {Fn::FindInMap: [BuildImage, arm64, Name]}, {Fn::FindInMap: [BuildImage, amd64, Name]}]}
        ComputeType: {Ref: LongRunnerComputeType}
        EnvironmentVariables: [{Name: PLUMB_FUNCTION, Value: {Ref: ProtectedPlanFunction}}]
      LogsConfig: {CloudWatchLogs: {Status: ENABLED, GroupName: {Ref: ProtectedPlanLog}, StreamName: long-runner}}
      VpcConfig: {Fn::If: [HasSubnetIds, {VpcId: {Ref: VpcId}, Subnets: {Ref: SubnetIds}, SecurityGroupIds: {Ref: SecurityGroupIds}}, {Ref: AWS::NoValue}]}

  ProtectedPlanLongRunnerPolicy:
    Type: AWS::IAM::Policy
    Condition: HasProtectedLongRunner
    Properties:
      PolicyName: LongRunner
      Roles: [{Ref: ProtectedPlanRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - {Effect: Allow, Action: [lambda:GetFunction], Resource: {Fn::GetAtt: [ProtectedPlanFunction, Arn]}}
          - {Effect: Allow, Action: [logs:CreateLogGroup], Resource: {Fn::GetAtt: [ProtectedPlanLog, Arn]}}
          - {Effect: Allow, Action: [codebuild:BatchGetBuilds], Resource: {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-protected-plan"}}
          - Fn::If:
              - HasPolicyLayer
              - {Effect: Allow, Action: [lambda:GetLayerVersion], Resource: {Ref: PolicyLayerArn}}
              - {Ref: AWS::NoValue}

  ProtectedValidateLog:
    Type: AWS::Logs::LogGroup
    Condition: HasProtectedEstates
    DeletionPolicy: Delete
    UpdateReplacePolicy: Delete
    Properties: {RetentionInDays: {Ref: LogRetentionDays}}

  ProtectedValidateRole:
    Type: AWS::IAM::Role
    Condition: HasProtectedEstates
    Properties:
      Description: "Plumbline: the role of the protected-validate function"
      Path: {Fn::If: [HasRolePath, {Fn::Sub: "${RolePath}protected/plan/"}, {Ref: AWS::NoValue}]}
      PermissionsBoundary: {Fn::If: [HasPermissionsBoundary, {Ref: PermissionsBoundaryArn}, {Ref: AWS::NoValue}]}
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: lambda.amazonaws.com}
            Action: sts:AssumeRole
          - Fn::If:
              - HasLongRunner
              - Effect: Allow
                Principal: {Service: codebuild.amazonaws.com}
                Action: sts:AssumeRole
                Condition: {ArnEquals: {aws:SourceArn: {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-protected-validate"}}}
              - {Ref: AWS::NoValue}
      Policies:
        - PolicyName: own
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Sid: Log
                Effect: Allow
                Action: [logs:CreateLogStream, logs:PutLogEvents]
                Resource: {Fn::GetAtt: [ProtectedValidateLog, Arn]}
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
              - Sid: ReadObjects
                Effect: Allow
                Action: [s3:GetObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/settings/deployment.toml"}
                  - {Fn::Sub: "${Bucket.Arn}/records/*"}
                  - {Fn::Sub: "${Bucket.Arn}/providers/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/bundles/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/*/plans/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~origins/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~parts/*"}
              - Sid: WriteObjects
                Effect: Allow
                Action: [s3:PutObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
              - Sid: VerifyMacs
                Effect: Allow
                Action: [kms:VerifyMac]
                Resource: {Fn::GetAtt: [ProtectedPlanKey, Arn]}
              - Sid: NoOtherMacs
                Effect: Deny
                Action: [kms:GenerateMac]
                Resource: {Fn::GetAtt: [ProtectedPlanKey, Arn]}
              - Sid: NoStandardMacs
                Effect: Deny
                Action: [kms:GenerateMac, kms:VerifyMac]
                Resource: {Fn::GetAtt: [PlanKey, Arn]}
              - Sid: NoStandardCaches
                Effect: Deny
                Action: "s3:*"
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/records/~owners/*"}
              - Sid: NoDeletes
                Effect: Deny
                Action: s3:DeleteObject
                Resource: {Fn::Sub: "${Bucket.Arn}/*"}
              - Sid: NoWritesToSharedFolders
                Effect: Deny
                Action: s3:PutObject
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/~*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~*/state"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/recent/*"}
              - Sid: NoReadsOfPreviewsOrUploads
                Effect: Deny
                Action: s3:GetObject
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/providers/~previews/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/~*"}
      ManagedPolicyArns:
        - Fn::If: [HasProtectedPlanPolicyArn, {Ref: ProtectedPlanPolicyArn}, {Ref: AWS::NoValue}]
        - Fn::If: [HasSubnetIds, {Ref: NetworkInterfacesPolicy}, {Ref: AWS::NoValue}]

  ProtectedValidateFunction:
    Type: AWS::Serverless::Function
    Condition: HasProtectedEstates
    Properties:
      Description: "Checks that a saved plan can still be applied"
      CodeUri: dist/validate.zip
      Role: {Fn::GetAtt: [ProtectedValidateRole, Arn]}
      MemorySize: {Ref: FunctionMemory}
      # The states that call a worker wait for a minute longer than this parameter's MaxValue.
      Timeout: {Ref: WorkerTimeoutSeconds}
      LoggingConfig: {LogGroup: {Ref: ProtectedValidateLog}}
      Environment:
        Variables:
          PLUMB__STORE__S3__BUCKET: {Ref: Bucket}
          PLUMB__STORE__S3__REGION: {Ref: AWS::Region}
          PLUMB__STORE__S3__BUCKET_OWNER: {Ref: AWS::AccountId}
          PLUMB_API: {Fn::GetAtt: [HttpApi, ApiEndpoint]}
          PLUMB__PLANS__HMAC_KEY: {Fn::GetAtt: [ProtectedPlanKey, Arn]}
          PLUMB_PROTECTED_ESTATES: {Ref: ProtectedEstates}
          PLUMB_FUNCTION_ROLE_ARN: {Fn::GetAtt: [ProtectedValidateRole, Arn]}
          PLUMB_APPLY_ROLE_ARN: {Fn::GetAtt: [ProtectedApplyRole, Arn]}
          PLUMB_PROVIDER_STORAGE_MB: {Ref: ProviderStorage}
          PLUMB_PARALLELISM: {Ref: Parallelism}
          PLUMB_WORKER_TIMEOUT_SECONDS: {Ref: WorkerTimeoutSeconds}
          PLUMB_LONG_RUNNER_MINUTES: {Fn::If: [HasLongRunner, {Ref: LongRunnerTimeoutMinutes}, ""]}
      EphemeralStorage: {Size: {Fn::FindInMap: [Storage, {Ref: ProviderStorage}, Whole]}}
      VpcConfig: {Fn::If: [HasSubnetIds, {SubnetIds: {Ref: SubnetIds}, SecurityGroupIds: {Ref: SecurityGroupIds}}, {Ref: AWS::NoValue}]}

  # The project has a fixed name, because the role has to name it before it exists.
  ProtectedValidateLongRunner:
    Type: AWS::CodeBuild::Project
    Condition: HasProtectedLongRunner
    Properties:
      Name: {Fn::Sub: "${AWS::StackName}-protected-validate"}
      Description: "Plumbline: runs protected-validate if it does not fit into a Lambda invocation"
      ServiceRole: {Fn::GetAtt: [ProtectedValidateRole, Arn]}
      Source: {Type: NO_SOURCE, BuildSpec: {Fn::FindInMap: [Build, LongRunner, Spec]}}
      Artifacts: {Type: NO_ARTIFACTS}
      TimeoutInMinutes: {Ref: LongRunnerTimeoutMinutes}
      Environment:
        Type: {Fn::If: [IsArm, ARM_CONTAINER, LINUX_CONTAINER]}
        Image: {Fn::If: [IsArm, {Fn::FindInMap: [BuildImage, arm64, Name]}, {Fn::FindInMap: [BuildImage, amd64, Name]}]}
        ComputeType: {Ref: LongRunnerComputeType}
        EnvironmentVariables: [{Name: PLUMB_FUNCTION, Value: {Ref: ProtectedValidateFunction}}]
      LogsConfig: {CloudWatchLogs: {Status: ENABLED, GroupName: {Ref: ProtectedValidateLog}, StreamName: long-runner}}
      VpcConfig: {Fn::If: [HasSubnetIds, {VpcId: {Ref: VpcId}, Subnets: {Ref: SubnetIds}, SecurityGroupIds: {Ref: SecurityGroupIds}}, {Ref: AWS::NoValue}]}

  ProtectedValidateLongRunnerPolicy:
    Type: AWS::IAM::Policy
    Condition: HasProtectedLongRunner
    Properties:
      PolicyName: LongRunner
      Roles: [{Ref: ProtectedValidateRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - {Effect: Allow, Action: [lambda:GetFunction], Resource: {Fn::GetAtt: [ProtectedValidateFunction, Arn]}}
          - {Effect: Allow, Action: [logs:CreateLogGroup], Resource: {Fn::GetAtt: [ProtectedValidateLog, Arn]}}
          - {Effect: Allow, Action: [codebuild:BatchGetBuilds], Resource: {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-protected-validate"}}

  ProtectedApplyLog:
    Type: AWS::Logs::LogGroup
    Condition: HasProtectedEstates
    DeletionPolicy: Delete
    UpdateReplacePolicy: Delete
    Properties: {RetentionInDays: {Ref: LogRetentionDays}}

  ProtectedApplyRole:
    Type: AWS::IAM::Role
    Condition: HasProtectedEstates
    Properties:
      Description: "Plumbline: the role of the protected-apply function"
      Path: {Fn::If: [HasRolePath, {Fn::Sub: "${RolePath}protected/apply/"}, {Ref: AWS::NoValue}]}
      PermissionsBoundary: {Fn::If: [HasPermissionsBoundary, {Ref: PermissionsBoundaryArn}, {Ref: AWS::NoValue}]}
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: lambda.amazonaws.com}
            Action: sts:AssumeRole
          - Fn::If:
              - HasLongRunner
              - Effect: Allow
                Principal: {Service: codebuild.amazonaws.com}
                Action: sts:AssumeRole
                Condition: {ArnEquals: {aws:SourceArn: {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-protected-apply"}}}
              - {Ref: AWS::NoValue}
      Policies:
        - PolicyName: own
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Sid: Log
                Effect: Allow
                Action: [logs:CreateLogStream, logs:PutLogEvents]
                Resource: {Fn::GetAtt: [ProtectedApplyLog, Arn]}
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
              - Sid: ReadObjects
                Effect: Allow
                Action: [s3:GetObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/settings/deployment.toml"}
                  - {Fn::Sub: "${Bucket.Arn}/records/*"}
                  - {Fn::Sub: "${Bucket.Arn}/providers/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/bundles/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/*/plans/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/approval"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~origins/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~parts/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~events/index/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~inventory/*"}
              - Sid: WriteObjects
                Effect: Allow
                Action: [s3:PutObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/records/*"}
                  - {Fn::Sub: "${Bucket.Arn}/providers/~schemas/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~events/index/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~inventory/*"}
              - Sid: DeleteRecords
                Effect: Allow
                Action: [s3:DeleteObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/records/*"}
              - Sid: VerifyMacs
                Effect: Allow
                Action: [kms:VerifyMac]
                Resource: {Fn::GetAtt: [ProtectedPlanKey, Arn]}
              - Sid: NoOtherMacs
                Effect: Deny
                Action: [kms:GenerateMac]
                Resource: {Fn::GetAtt: [ProtectedPlanKey, Arn]}
              - Sid: NoStandardMacs
                Effect: Deny
                Action: [kms:GenerateMac, kms:VerifyMac]
                Resource: {Fn::GetAtt: [PlanKey, Arn]}
              - Sid: NoStandardCaches
                Effect: Deny
                Action: "s3:*"
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/records/~owners/*"}
              - Sid: NoWritesToSharedFolders
                Effect: Deny
                Action: s3:PutObject
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/~*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~*/state"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/recent/*"}
              - Sid: NoReadsOfPreviewsOrUploads
                Effect: Deny
                Action: s3:GetObject
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/providers/~previews/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/~*"}
      ManagedPolicyArns:
        - Fn::If: [HasProtectedApplyPolicyArn, {Ref: ProtectedApplyPolicyArn}, {Ref: AWS::NoValue}]
        - Fn::If: [HasSubnetIds, {Ref: NetworkInterfacesPolicy}, {Ref: AWS::NoValue}]

  ProtectedApplyFunction:
    Type: AWS::Serverless::Function
    Condition: HasProtectedEstates
    Properties:
      Description: "Applies a saved plan"
      CodeUri: dist/apply.zip
      Role: {Fn::GetAtt: [ProtectedApplyRole, Arn]}
      MemorySize: {Ref: FunctionMemory}
      # The states that call a worker wait for a minute longer than this parameter's MaxValue.
      Timeout: {Ref: WorkerTimeoutSeconds}
      LoggingConfig: {LogGroup: {Ref: ProtectedApplyLog}}
      Environment:
        Variables:
          PLUMB__STORE__S3__BUCKET: {Ref: Bucket}
          PLUMB__STORE__S3__REGION: {Ref: AWS::Region}
          PLUMB__STORE__S3__BUCKET_OWNER: {Ref: AWS::AccountId}
          PLUMB_API: {Fn::GetAtt: [HttpApi, ApiEndpoint]}
          PLUMB__PLANS__HMAC_KEY: {Fn::GetAtt: [ProtectedPlanKey, Arn]}
          PLUMB_PROTECTED_ESTATES: {Ref: ProtectedEstates}
          PLUMB_FUNCTION_ROLE_ARN: {Fn::GetAtt: [ProtectedApplyRole, Arn]}
          PLUMB_APPLY_ROLE_ARN: {Fn::GetAtt: [ProtectedApplyRole, Arn]}
          PLUMB_PROVIDER_STORAGE_MB: {Ref: ProviderStorage}
          PLUMB_PARALLELISM: {Ref: Parallelism}
          PLUMB_WORKER_TIMEOUT_SECONDS: {Ref: WorkerTimeoutSeconds}
          PLUMB_LONG_RUNNER_MINUTES: {Fn::If: [HasLongRunner, {Ref: LongRunnerTimeoutMinutes}, ""]}
      EphemeralStorage: {Size: {Fn::FindInMap: [Storage, {Ref: ProviderStorage}, Whole]}}
      VpcConfig: {Fn::If: [HasSubnetIds, {SubnetIds: {Ref: SubnetIds}, SecurityGroupIds: {Ref: SecurityGroupIds}}, {Ref: AWS::NoValue}]}
      ReservedConcurrentExecutions: {Fn::If: [ReservesConcurrency, {Ref: ApplyConcurrency}, {Ref: AWS::NoValue}]}

  # The project has a fixed name, because the role has to name it before it exists.
  ProtectedApplyLongRunner:
    Type: AWS::CodeBuild::Project
    Condition: HasProtectedLongRunner
    Properties:
      Name: {Fn::Sub: "${AWS::StackName}-protected-apply"}
      Description: "Plumbline: runs protected-apply if it does not fit into a Lambda invocation"
      ServiceRole: {Fn::GetAtt: [ProtectedApplyRole, Arn]}
      Source: {Type: NO_SOURCE, BuildSpec: {Fn::FindInMap: [Build, LongRunner, Spec]}}
      Artifacts: {Type: NO_ARTIFACTS}
      TimeoutInMinutes: {Ref: LongRunnerTimeoutMinutes}
      Environment:
        Type: {Fn::If: [IsArm, ARM_CONTAINER, LINUX_CONTAINER]}
        Image: {Fn::If: [IsArm, {Fn::FindInMap: [BuildImage, arm64, Name]}, {Fn::FindInMap: [BuildImage, amd64, Name]}]}
        ComputeType: {Ref: LongRunnerComputeType}
        EnvironmentVariables: [{Name: PLUMB_FUNCTION, Value: {Ref: ProtectedApplyFunction}}]
      LogsConfig: {CloudWatchLogs: {Status: ENABLED, GroupName: {Ref: ProtectedApplyLog}, StreamName: long-runner}}
      VpcConfig: {Fn::If: [HasSubnetIds, {VpcId: {Ref: VpcId}, Subnets: {Ref: SubnetIds}, SecurityGroupIds: {Ref: SecurityGroupIds}}, {Ref: AWS::NoValue}]}

  ProtectedApplyLongRunnerPolicy:
    Type: AWS::IAM::Policy
    Condition: HasProtectedLongRunner
    Properties:
      PolicyName: LongRunner
      Roles: [{Ref: ProtectedApplyRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - {Effect: Allow, Action: [lambda:GetFunction], Resource: {Fn::GetAtt: [ProtectedApplyFunction, Arn]}}
          - {Effect: Allow, Action: [logs:CreateLogGroup], Resource: {Fn::GetAtt: [ProtectedApplyLog, Arn]}}
          - {Effect: Allow, Action: [codebuild:BatchGetBuilds], Resource: {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-protected-apply"}}

  # END GENERATED

  # Keeps the roles that run providers away from the stack itself, whatever PlanPolicyArn and ApplyPolicyArn allow. BucketPolicy does
  # the same for the bucket. This is a managed policy because a role's inline policies share a limit of 10 240 characters.
  ProtectStackPolicy:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      # The path lets the policy name itself without a fixed name, which would need CAPABILITY_NAMED_IAM.
      Path: {Fn::Sub: "/plumbline/${AWS::StackName}/"}
      # BEGIN GENERATED roles worker
      Roles: [{Ref: PreviewRole}, {Ref: PlanRole}, {Ref: ValidateRole}, {Ref: ApplyRole}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedPreviewRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedPlanRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedValidateRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedApplyRole}, {Ref: AWS::NoValue}]}]
      # END GENERATED
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          # This includes invoking: a direct caller of api could claim to be any principal.
          - Sid: Functions
            Effect: Deny
            NotAction: [lambda:GetFunction]
            Resource:
              # BEGIN GENERATED each standard: - {Fn::Sub: "${<Name>Function.Arn}*"}
              - {Fn::Sub: "${ApiFunction.Arn}*"}
              - {Fn::Sub: "${FetchFunction.Arn}*"}
              - {Fn::Sub: "${PreviewFunction.Arn}*"}
              - {Fn::Sub: "${PlanFunction.Arn}*"}
              - {Fn::Sub: "${ValidateFunction.Arn}*"}
              - {Fn::Sub: "${ApplyFunction.Arn}*"}
              - {Fn::Sub: "${ReportFunction.Arn}*"}
              # END GENERATED
          # A mapping invokes a function without that permission, and IAM has no resource for creating one.
          - Sid: EventSources
            Effect: Deny
            Action: [lambda:CreateEventSourceMapping, lambda:UpdateEventSourceMapping]
            Resource: "*"
            Condition: {ArnLike: {lambda:FunctionArn: {Fn::Sub: "${ApiFunction.Arn}*"}}}
          # Starting a build can override its commands, so it is as good as having the project's role.
          - Sid: LongRunners
            Effect: Deny
            NotAction: [codebuild:BatchGetBuilds]
            Resource:
              # BEGIN GENERATED each standard worker: - {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-<name>"}
              - {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-preview"}
              - {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-plan"}
              - {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-validate"}
              - {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-apply"}
              # END GENERATED
          - Sid: StateMachine
            Effect: Deny
            Action: "states:*"
            Resource:
              - {Fn::Sub: "arn:${AWS::Partition}:states:${AWS::Region}:${AWS::AccountId}:stateMachine:${Run.Name}*"}
              - {Fn::Sub: "arn:${AWS::Partition}:states:${AWS::Region}:${AWS::AccountId}:execution:${Run.Name}*"}
              - {Fn::Sub: "arn:${AWS::Partition}:states:${AWS::Region}:${AWS::AccountId}:mapRun:${Run.Name}*"}
          - Sid: TaskTokens
            Effect: Deny
            Action: [states:SendTaskSuccess, states:SendTaskFailure]
            Resource: "*"
          - Sid: DataKey
            Effect: Deny
            NotAction: [kms:Decrypt, kms:GenerateDataKey, kms:DescribeKey, kms:GetKeyRotationStatus]
            Resource: {Fn::GetAtt: [DataKey, Arn]}
          - Sid: PlanKey
            Effect: Deny
            NotAction: [kms:GenerateMac, kms:VerifyMac]
            Resource: {Fn::GetAtt: [PlanKey, Arn]}
          - Sid: RolesAndStack
            Effect: Deny
            NotAction: ["iam:Get*", "iam:List*", "cloudformation:Describe*", "cloudformation:Get*", "cloudformation:List*"]
            Resource:
              # BEGIN GENERATED each standard: - {Fn::GetAtt: [<Name>Role, Arn]}
              - {Fn::GetAtt: [ApiRole, Arn]}
              - {Fn::GetAtt: [FetchRole, Arn]}
              - {Fn::GetAtt: [PreviewRole, Arn]}
              - {Fn::GetAtt: [PlanRole, Arn]}
              - {Fn::GetAtt: [ValidateRole, Arn]}
              - {Fn::GetAtt: [ApplyRole, Arn]}
              - {Fn::GetAtt: [ReportRole, Arn]}
              # END GENERATED
              - {Fn::GetAtt: [RunRole, Arn]}
              - {Fn::GetAtt: [DriftRole, Arn]}
              - Fn::If: [HasSubnetIds, {Ref: NetworkInterfacesPolicy}, {Ref: AWS::NoValue}]
              - {Fn::Sub: "arn:${AWS::Partition}:iam::${AWS::AccountId}:policy/plumbline/${AWS::StackName}/*"}
              - {Ref: AWS::StackId}
          - Sid: ApiAndNotifications
            Effect: Deny
            Action: ["apigateway:*", "execute-api:*", "sns:*", "sqs:*"]
            Resource:
              - {Fn::Sub: "arn:${AWS::Partition}:apigateway:${AWS::Region}::/apis/${HttpApi}*"}
              - Fn::If:
                  - HasLoginSecretArns
                  - {Fn::Sub: "arn:${AWS::Partition}:apigateway:${AWS::Region}::/apis/${PagesApi}*"}
                  - {Ref: AWS::NoValue}
              - {Fn::Sub: "arn:${AWS::Partition}:execute-api:${AWS::Region}:${AWS::AccountId}:${HttpApi}/*"}
              - {Ref: Topic}
              - {Fn::GetAtt: [Undelivered, Arn]}

  # Replicating or rotating a secret can reveal it, and deleting it stops the deployment. What is left lets an estate refresh one.
  # These policies list their actions because a parameter may be a bare *, on which NotAction would deny every other service too.
  ProtectWebhookSecretsPolicy:
    Type: AWS::IAM::ManagedPolicy
    Condition: HasWebhookSecretArns
    Properties:
      Path: {Fn::Sub: "/plumbline/${AWS::StackName}/"}
      # BEGIN GENERATED roles worker
      Roles: [{Ref: PreviewRole}, {Ref: PlanRole}, {Ref: ValidateRole}, {Ref: ApplyRole}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedPreviewRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedPlanRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedValidateRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedApplyRole}, {Ref: AWS::NoValue}]}]
      # END GENERATED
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
            Resource: {Ref: WebhookSecretArns}

  ProtectTokensPolicy:
    Type: AWS::IAM::ManagedPolicy
    Condition: HasTokenSecretArns
    Properties:
      Path: {Fn::Sub: "/plumbline/${AWS::StackName}/"}
      # BEGIN GENERATED roles worker
      Roles: [{Ref: PreviewRole}, {Ref: PlanRole}, {Ref: ValidateRole}, {Ref: ApplyRole}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedPreviewRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedPlanRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedValidateRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedApplyRole}, {Ref: AWS::NoValue}]}]
      # END GENERATED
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
            Resource: {Ref: TokenSecretArns}

  ProtectLoginSecretsPolicy:
    Type: AWS::IAM::ManagedPolicy
    Condition: HasLoginSecretArns
    Properties:
      Path: {Fn::Sub: "/plumbline/${AWS::StackName}/"}
      # BEGIN GENERATED roles worker
      Roles: [{Ref: PreviewRole}, {Ref: PlanRole}, {Ref: ValidateRole}, {Ref: ApplyRole}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedPreviewRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedPlanRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedValidateRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedApplyRole}, {Ref: AWS::NoValue}]}]
      # END GENERATED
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
            Resource: {Ref: LoginSecretArns}

  # BEGIN GENERATED each applies: arn_lists.yaml
  EstateSecretsPolicy:
    Type: AWS::IAM::Policy
    Condition: HasEstateSecretArns
    Properties:
      PolicyName: EstateSecrets
      Roles: [{Ref: PreviewRole}, {Ref: PlanRole}, {Ref: ValidateRole}, {Ref: ApplyRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Action: [secretsmanager:GetSecretValue, ssm:GetParameter]
            Resource: {Ref: EstateSecretArns}

  ApplySecretsPolicy:
    Type: AWS::IAM::Policy
    Condition: HasApplySecretArns
    Properties:
      PolicyName: ApplySecrets
      Roles: [{Ref: ApplyRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Action: [secretsmanager:GetSecretValue, ssm:GetParameter]
            Resource: {Ref: ApplySecretArns}

  # Whoever may push runs code in plan, before anybody approves it.
  ProtectApplySecretsPolicy:
    Type: AWS::IAM::ManagedPolicy
    Condition: HasApplySecretArns
    Properties:
      Path: {Fn::Sub: "/plumbline/${AWS::StackName}/"}
      Roles: [{Ref: PreviewRole}, {Ref: PlanRole}, {Ref: ValidateRole}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedPreviewRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedPlanRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedValidateRole}, {Ref: AWS::NoValue}]}]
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
            Resource: {Ref: ApplySecretArns}
          # IAM checks this action against the requested path, and not against the parameters that it returns. A template cannot
          # compute a parameter's parent paths, so only AWS's public parameters remain.
          - Fn::If:
              - HasOnlySecretsManagerForApply
              - {Ref: AWS::NoValue}
              - Effect: Deny
                Action: [ssm:GetParametersByPath]
                NotResource: {Fn::Sub: "arn:${AWS::Partition}:ssm:*::parameter/aws/service/*"}

  PlanRolesPolicy:
    Type: AWS::IAM::Policy
    Condition: HasPlanRoleArns
    Properties:
      PolicyName: PlanRoles
      Roles: [{Ref: PreviewRole}, {Ref: PlanRole}, {Ref: ValidateRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Action: [sts:AssumeRole]
            Resource: {Ref: PlanRoleArns}

  ApplyRolesPolicy:
    Type: AWS::IAM::Policy
    Condition: HasApplyRoleArns
    Properties:
      PolicyName: ApplyRoles
      Roles: [{Ref: ApplyRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Action: [sts:AssumeRole]
            Resource: {Ref: ApplyRoleArns}

  SharedRolesPolicy:
    Type: AWS::IAM::Policy
    Condition: HasSharedRoleArns
    Properties:
      PolicyName: SharedRoles
      Roles: [{Ref: PreviewRole}, {Ref: PlanRole}, {Ref: ValidateRole}, {Ref: ApplyRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Action: [sts:AssumeRole]
            Resource: {Ref: SharedRoleArns}

  NoApplyRolesPolicy:
    Type: AWS::IAM::Policy
    Condition: HasApplyRoleArns
    Properties:
      PolicyName: NoApplyRoles
      Roles: [{Ref: PreviewRole}, {Ref: PlanRole}, {Ref: ValidateRole}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedPreviewRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedPlanRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedValidateRole}, {Ref: AWS::NoValue}]}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Deny
            Action: [sts:AssumeRole]
            Resource: {Ref: ApplyRoleArns}

  ProtectedEstateSecretsPolicy:
    Type: AWS::IAM::Policy
    Condition: HasProtectedEstateSecretArns
    Properties:
      PolicyName: ProtectedEstateSecrets
      Roles: [{Ref: ProtectedPreviewRole}, {Ref: ProtectedPlanRole}, {Ref: ProtectedValidateRole}, {Ref: ProtectedApplyRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Action: [secretsmanager:GetSecretValue, ssm:GetParameter]
            Resource: {Ref: ProtectedEstateSecretArns}

  ProtectedApplySecretsPolicy:
    Type: AWS::IAM::Policy
    Condition: HasProtectedApplySecretArns
    Properties:
      PolicyName: ProtectedApplySecrets
      Roles: [{Ref: ProtectedApplyRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Action: [secretsmanager:GetSecretValue, ssm:GetParameter]
            Resource: {Ref: ProtectedApplySecretArns}

  # Whoever may push runs code in plan, before anybody approves it.
  ProtectProtectedApplySecretsPolicy:
    Type: AWS::IAM::ManagedPolicy
    Condition: HasProtectedApplySecretArns
    Properties:
      Path: {Fn::Sub: "/plumbline/${AWS::StackName}/"}
      Roles: [{Ref: ProtectedPreviewRole}, {Ref: ProtectedPlanRole}, {Ref: ProtectedValidateRole}]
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
            Resource: {Ref: ProtectedApplySecretArns}
          # IAM checks this action against the requested path, and not against the parameters that it returns. A template cannot
          # compute a parameter's parent paths, so only AWS's public parameters remain.
          - Fn::If:
              - HasOnlySecretsManagerForProtectedApply
              - {Ref: AWS::NoValue}
              - Effect: Deny
                Action: [ssm:GetParametersByPath]
                NotResource: {Fn::Sub: "arn:${AWS::Partition}:ssm:*::parameter/aws/service/*"}

  ProtectedPlanRolesPolicy:
    Type: AWS::IAM::Policy
    Condition: HasProtectedPlanRoleArns
    Properties:
      PolicyName: ProtectedPlanRoles
      Roles: [{Ref: ProtectedPreviewRole}, {Ref: ProtectedPlanRole}, {Ref: ProtectedValidateRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Action: [sts:AssumeRole]
            Resource: {Ref: ProtectedPlanRoleArns}

  ProtectedApplyRolesPolicy:
    Type: AWS::IAM::Policy
    Condition: HasProtectedApplyRoleArns
    Properties:
      PolicyName: ProtectedApplyRoles
      Roles: [{Ref: ProtectedApplyRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Action: [sts:AssumeRole]
            Resource: {Ref: ProtectedApplyRoleArns}

  ProtectedSharedRolesPolicy:
    Type: AWS::IAM::Policy
    Condition: HasProtectedSharedRoleArns
    Properties:
      PolicyName: ProtectedSharedRoles
      Roles: [{Ref: ProtectedPreviewRole}, {Ref: ProtectedPlanRole}, {Ref: ProtectedValidateRole}, {Ref: ProtectedApplyRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Action: [sts:AssumeRole]
            Resource: {Ref: ProtectedSharedRoleArns}

  ProtectedNoApplyRolesPolicy:
    Type: AWS::IAM::Policy
    Condition: HasProtectedApplyRoleArns
    Properties:
      PolicyName: ProtectedNoApplyRoles
      Roles: [{Ref: ProtectedPreviewRole}, {Ref: ProtectedPlanRole}, {Ref: ProtectedValidateRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Deny
            Action: [sts:AssumeRole]
            Resource: {Ref: ProtectedApplyRoleArns}

  # END GENERATED

  # This allows nothing without sts:AssumeRole. Other keys would let a configuration override the tags that a role's policies test.
  SessionTagsPolicy:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      Path: {Fn::Sub: "/plumbline/${AWS::StackName}/"}
      # BEGIN GENERATED roles worker
      Roles: [{Ref: PreviewRole}, {Ref: PlanRole}, {Ref: ValidateRole}, {Ref: ApplyRole}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedPreviewRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedPlanRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedValidateRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedApplyRole}, {Ref: AWS::NoValue}]}]
      # END GENERATED
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Action: [sts:TagSession]
            Resource: "*"
            Condition: {ForAllValues:StringEquals: {aws:TagKeys: ["plumbline:estate", "plumbline:run"]}}
          # These two extend ProtectStackPolicy to the protected workers. That policy is full, and a role can have only ten.
          - Fn::If:
              - HasProtectedEstates
              - Sid: ProtectedWorkers
                Effect: Deny
                NotAction: [lambda:GetFunction, codebuild:BatchGetBuilds, kms:GenerateMac, kms:VerifyMac, "iam:Get*", "iam:List*"]
                Resource:
                  - {Fn::GetAtt: [ProtectedPlanKey, Arn]}
                  # BEGIN GENERATED each protected: - {Fn::Sub: "${<Name>Function.Arn}*"}
                  - {Fn::Sub: "${ProtectedPreviewFunction.Arn}*"}
                  - {Fn::Sub: "${ProtectedPlanFunction.Arn}*"}
                  - {Fn::Sub: "${ProtectedValidateFunction.Arn}*"}
                  - {Fn::Sub: "${ProtectedApplyFunction.Arn}*"}
                  # END GENERATED
                  # BEGIN GENERATED each protected: - {Fn::GetAtt: [<Name>Role, Arn]}
                  - {Fn::GetAtt: [ProtectedPreviewRole, Arn]}
                  - {Fn::GetAtt: [ProtectedPlanRole, Arn]}
                  - {Fn::GetAtt: [ProtectedValidateRole, Arn]}
                  - {Fn::GetAtt: [ProtectedApplyRole, Arn]}
                  # END GENERATED
                  # BEGIN GENERATED each protected: - {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-<label>"}
                  - {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-protected-preview"}
                  - {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-protected-plan"}
                  - {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-protected-validate"}
                  - {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-protected-apply"}
                  # END GENERATED
              - {Ref: AWS::NoValue}
          - Fn::If:
              - HasProtectedEstates
              - Sid: ProtectedLogsAndBuilds
                Effect: Deny
                Action: ["codebuild:*", "logs:*"]
                Resource:
                  # Some actions name a log group without the :* that ends its Arn attribute.
                  # BEGIN GENERATED each protected: - {Fn::Sub: "arn:${AWS::Partition}:logs:${AWS::Region}:${AWS::AccountId}:log-group:${<Name>Log}*"}
                  - {Fn::Sub: "arn:${AWS::Partition}:logs:${AWS::Region}:${AWS::AccountId}:log-group:${ProtectedPreviewLog}*"}
                  - {Fn::Sub: "arn:${AWS::Partition}:logs:${AWS::Region}:${AWS::AccountId}:log-group:${ProtectedPlanLog}*"}
                  - {Fn::Sub: "arn:${AWS::Partition}:logs:${AWS::Region}:${AWS::AccountId}:log-group:${ProtectedValidateLog}*"}
                  - {Fn::Sub: "arn:${AWS::Partition}:logs:${AWS::Region}:${AWS::AccountId}:log-group:${ProtectedApplyLog}*"}
                  # END GENERATED
                  # BEGIN GENERATED each protected: - {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-<label>"}
                  - {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-protected-preview"}
                  - {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-protected-plan"}
                  - {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-protected-validate"}
                  - {Fn::Sub: "arn:${AWS::Partition}:codebuild:${AWS::Region}:${AWS::AccountId}:project/${AWS::StackName}-protected-apply"}
                  # END GENERATED
                Condition:
                  ArnEquals:
                    aws:PrincipalArn:
                      # BEGIN GENERATED each standard worker: - {Fn::GetAtt: [<Name>Role, Arn]}
                      - {Fn::GetAtt: [PreviewRole, Arn]}
                      - {Fn::GetAtt: [PlanRole, Arn]}
                      - {Fn::GetAtt: [ValidateRole, Arn]}
                      - {Fn::GetAtt: [ApplyRole, Arn]}
                      # END GENERATED
              - {Ref: AWS::NoValue}

  # Keeps the standard workers away from the objects of protected estates. BucketPolicy has no room for this list a second time.
  NoProtectedObjectsPolicy:
    Type: AWS::IAM::ManagedPolicy
    Condition: HasProtectedEstates
    # Report must know of a new entry first, to explain why a run in progress is denied.
    DependsOn: ReportFunction
    Properties:
      Path: {Fn::Sub: "/plumbline/${AWS::StackName}/"}
      # BEGIN GENERATED roles standard worker
      Roles: [{Ref: PreviewRole}, {Ref: PlanRole}, {Ref: ValidateRole}, {Ref: ApplyRole}]
      # END GENERATED
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Deny
            Action: "s3:*"
            Resource:
              # BEGIN GENERATED protected_keys denied
              - {Fn::Sub: "${Bucket.Arn}/*/~protected*"}
              - {Fn::Sub: ["${Bucket.Arn}/r*/${Estate}/*", {Estate: {Fn::Select: [0, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/artifacts/${Estate}/*", {Estate: {Fn::Select: [0, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}..*/*", {Estate: {Fn::Select: [0, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/runs/*/${Estate}.json", {Estate: {Fn::Select: [0, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/runs/*/${Estate}..*.json", {Estate: {Fn::Select: [0, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/r*/${Estate}/*", {Estate: {Fn::Select: [1, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/artifacts/${Estate}/*", {Estate: {Fn::Select: [1, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}..*/*", {Estate: {Fn::Select: [1, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/runs/*/${Estate}.json", {Estate: {Fn::Select: [1, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/runs/*/${Estate}..*.json", {Estate: {Fn::Select: [1, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/r*/${Estate}/*", {Estate: {Fn::Select: [2, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/artifacts/${Estate}/*", {Estate: {Fn::Select: [2, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}..*/*", {Estate: {Fn::Select: [2, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/runs/*/${Estate}.json", {Estate: {Fn::Select: [2, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/runs/*/${Estate}..*.json", {Estate: {Fn::Select: [2, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/r*/${Estate}/*", {Estate: {Fn::Select: [3, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/artifacts/${Estate}/*", {Estate: {Fn::Select: [3, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}..*/*", {Estate: {Fn::Select: [3, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/runs/*/${Estate}.json", {Estate: {Fn::Select: [3, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/runs/*/${Estate}..*.json", {Estate: {Fn::Select: [3, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/r*/${Estate}/*", {Estate: {Fn::Select: [4, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/artifacts/${Estate}/*", {Estate: {Fn::Select: [4, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}..*/*", {Estate: {Fn::Select: [4, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/runs/*/${Estate}.json", {Estate: {Fn::Select: [4, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/runs/*/${Estate}..*.json", {Estate: {Fn::Select: [4, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/r*/${Estate}/*", {Estate: {Fn::Select: [5, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/artifacts/${Estate}/*", {Estate: {Fn::Select: [5, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}..*/*", {Estate: {Fn::Select: [5, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/runs/*/${Estate}.json", {Estate: {Fn::Select: [5, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/runs/*/${Estate}..*.json", {Estate: {Fn::Select: [5, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/r*/${Estate}/*", {Estate: {Fn::Select: [6, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/artifacts/${Estate}/*", {Estate: {Fn::Select: [6, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}..*/*", {Estate: {Fn::Select: [6, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/runs/*/${Estate}.json", {Estate: {Fn::Select: [6, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/runs/*/${Estate}..*.json", {Estate: {Fn::Select: [6, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/r*/${Estate}/*", {Estate: {Fn::Select: [7, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/artifacts/${Estate}/*", {Estate: {Fn::Select: [7, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}..*/*", {Estate: {Fn::Select: [7, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/runs/*/${Estate}.json", {Estate: {Fn::Select: [7, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/runs/*/${Estate}..*.json", {Estate: {Fn::Select: [7, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/r*/${Estate}/*", {Estate: {Fn::Select: [8, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/artifacts/${Estate}/*", {Estate: {Fn::Select: [8, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}..*/*", {Estate: {Fn::Select: [8, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/runs/*/${Estate}.json", {Estate: {Fn::Select: [8, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/runs/*/${Estate}..*.json", {Estate: {Fn::Select: [8, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/r*/${Estate}/*", {Estate: {Fn::Select: [9, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/artifacts/${Estate}/*", {Estate: {Fn::Select: [9, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/*/${Estate}..*/*", {Estate: {Fn::Select: [9, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/runs/*/${Estate}.json", {Estate: {Fn::Select: [9, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              - {Fn::Sub: ["${Bucket.Arn}/runs/*/${Estate}..*.json", {Estate: {Fn::Select: [9, {Fn::Split: [",", {Fn::Join: ["_", {Fn::Split: ["%", {Fn::Join: ["_5f", {Fn::Split: ["_", {Fn::Sub: "${ProtectedEstates},~1,~2,~3,~4,~5,~6,~7,~8,~9"}]}]}]}]}]}]}}]}
              # END GENERATED
          - Effect: Deny
            NotAction: s3:GetObject
            Resource:
              # BEGIN GENERATED patterns protected_write plan apply
              - {Fn::Sub: "${Bucket.Arn}/records/~shared/*"}
              # END GENERATED

  # The standard lists may have wildcards that cover the protected ARNs, so these are denied explicitly.
  NoProtectedArnsPolicy:
    Type: AWS::IAM::Policy
    Condition: HasProtectedEstates
    Properties:
      PolicyName: NoProtectedArns
      # BEGIN GENERATED roles standard worker
      Roles: [{Ref: PreviewRole}, {Ref: PlanRole}, {Ref: ValidateRole}, {Ref: ApplyRole}]
      # END GENERATED
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Deny
            Action: "kms:*"
            Resource: {Fn::GetAtt: [ProtectedPlanKey, Arn]}
          # IAM refuses an empty resource, so the key's ARN stands in for an empty parameter.
          - Effect: Deny
            Action: [sts:AssumeRole, iam:PassRole, "iam:Attach*", "iam:Create*", "iam:Delete*", "iam:Detach*", "iam:Put*", "iam:Set*", "iam:Tag*", "iam:Untag*", "iam:Update*"]
            Resource:
              Fn::Split:
                - ","
                - Fn::Join:
                    - ","
                    - - {Fn::If: [HasProtectedPlanRoleArns, {Fn::Join: [",", {Ref: ProtectedPlanRoleArns}]}, {Fn::GetAtt: [ProtectedPlanKey, Arn]}]}
                      - {Fn::If: [HasProtectedApplyRoleArns, {Fn::Join: [",", {Ref: ProtectedApplyRoleArns}]}, {Fn::GetAtt: [ProtectedPlanKey, Arn]}]}
                      - {Fn::If: [HasProtectedSharedRoleArns, {Fn::Join: [",", {Ref: ProtectedSharedRoleArns}]}, {Fn::GetAtt: [ProtectedPlanKey, Arn]}]}
                      - {Fn::If: [HasProtectedPlanPolicyArn, {Ref: ProtectedPlanPolicyArn}, {Fn::GetAtt: [ProtectedPlanKey, Arn]}]}
                      - {Fn::If: [HasProtectedApplyPolicyArn, {Ref: ProtectedApplyPolicyArn}, {Fn::GetAtt: [ProtectedPlanKey, Arn]}]}
          - Effect: Deny
            Action: ["secretsmanager:*", "ssm:*Parameter*", "ssm:*ResourcePolicy", ssm:AddTagsToResource, ssm:RemoveTagsFromResource]
            Resource:
              Fn::Split:
                - ","
                - Fn::Join:
                    - ","
                    - - {Fn::If: [HasProtectedEstateSecretArns, {Fn::Join: [",", {Ref: ProtectedEstateSecretArns}]}, {Fn::GetAtt: [ProtectedPlanKey, Arn]}]}
                      - {Fn::If: [HasProtectedApplySecretArns, {Fn::Join: [",", {Ref: ProtectedApplySecretArns}]}, {Fn::GetAtt: [ProtectedPlanKey, Arn]}]}
          # As in ProtectApplySecretsPolicy, a parent path would return a denied parameter.
          - Fn::If:
              - HasProtectedParameters
              - Effect: Deny
                Action: [ssm:GetParametersByPath]
                NotResource: {Fn::Sub: "arn:${AWS::Partition}:ssm:*::parameter/aws/service/*"}
              - {Ref: AWS::NoValue}

  FindClusterPolicy:
    Type: AWS::IAM::Policy
    Condition: HasEksCluster
    Properties:
      PolicyName: FindCluster
      # BEGIN GENERATED roles standard worker
      Roles: [{Ref: PreviewRole}, {Ref: PlanRole}, {Ref: ValidateRole}, {Ref: ApplyRole}]
      # END GENERATED
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Action: [eks:DescribeCluster]
            Resource: {Fn::Sub: "arn:${AWS::Partition}:eks:${AWS::Region}:${AWS::AccountId}:cluster/${EksCluster}"}

  JournalsPolicy:
    Type: AWS::IAM::Policy
    Condition: HasEksCluster
    Properties:
      PolicyName: Journals
      Roles: [{Ref: ApplyRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Action: [s3:GetObject, s3:PutObject]
            # BEGIN GENERATED patterns with_eks apply: Resource: {Fn::Sub: "${Bucket.Arn}/<pattern>"}
            Resource: {Fn::Sub: "${Bucket.Arn}/artifacts/*/j/*"}
            # END GENERATED

  # BEGIN GENERATED each report: role.yaml
  ReportLog:
    Type: AWS::Logs::LogGroup
    DeletionPolicy: Delete
    UpdateReplacePolicy: Delete
    Properties: {RetentionInDays: {Ref: LogRetentionDays}}

  ReportRole:
    Type: AWS::IAM::Role
    Properties:
      Description: "Plumbline: the role of the report function"
      Path: {Fn::If: [HasRolePath, {Ref: RolePath}, {Ref: AWS::NoValue}]}
      PermissionsBoundary: {Fn::If: [HasPermissionsBoundary, {Ref: PermissionsBoundaryArn}, {Ref: AWS::NoValue}]}
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: lambda.amazonaws.com}
            Action: sts:AssumeRole
      Policies:
        - PolicyName: own
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Sid: Log
                Effect: Allow
                Action: [logs:CreateLogStream, logs:PutLogEvents]
                Resource: {Fn::GetAtt: [ReportLog, Arn]}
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
              - Sid: ReadObjects
                Effect: Allow
                Action: [s3:GetObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/settings/deployment.toml"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/~previews/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/~rendered/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/*/plans/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*"}
              - Sid: WriteObjects
                Effect: Allow
                Action: [s3:PutObject]
                Resource:
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/~rendered/*"}
                  - {Fn::Sub: "${Bucket.Arn}/artifacts/notes/????????????????????????????????????????????????????????????????"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/state"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/approval"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/*/recent/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~origins/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~commits/refs/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~rendered/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~journal/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~board/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~ledger/records/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~ledger/paths/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~ledger/edits/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~ledger/branches/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~ledger/caches/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~order/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~rollouts/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~tallies/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~outbox/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~hosts/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~findings/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~events/directory"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~events/marks/*"}
                  - {Fn::Sub: "${Bucket.Arn}/runs/~summaries/*"}
  # END GENERATED
              - Fn::If:
                  - HasTokenSecretArns
                  - {Sid: ReadTokens, Effect: Allow, Action: [secretsmanager:GetSecretValue], Resource: {Ref: TokenSecretArns}}
                  - {Ref: AWS::NoValue}
              - Fn::If:
                  - HasRepositorySubnetIds
                  - Sid: JoinVpc
                    Effect: Allow
                    Action:
                      - ec2:CreateNetworkInterface
                      - ec2:DeleteNetworkInterface
                      - ec2:DescribeNetworkInterfaces
                      - ec2:DescribeSubnets
                      - ec2:AssignPrivateIpAddresses
                      - ec2:UnassignPrivateIpAddresses
                    Resource: "*"
                    Condition: {"Null": {lambda:SourceFunctionArn: "true"}}
                  - {Ref: AWS::NoValue}
              - Fn::If:
                  - HasNotificationTopicArns
                  - {Sid: PublishToOtherTopics, Effect: Allow, Action: [sns:Publish], Resource: {Ref: NotificationTopicArns}}
                  - {Ref: AWS::NoValue}
              - Sid: VerifyMacs
                Effect: Allow
                Action: [kms:VerifyMac]
                Resource: {Fn::GetAtt: [PlanKey, Arn]}
              - Fn::If:
                  - HasProtectedEstates
                  - {Sid: VerifyProtectedMacs, Effect: Allow, Action: [kms:VerifyMac], Resource: {Fn::GetAtt: [ProtectedPlanKey, Arn]}}
                  - {Ref: AWS::NoValue}
              - Sid: TellTopic
                Effect: Allow
                Action: [sns:Publish]
                Resource: {Ref: Topic}

  ReportFunction:
    Type: AWS::Serverless::Function
    Properties:
      Description: "Renders plans, sends commit statuses, comments and notifications, and starts dependent runs"
      CodeUri: dist/report.zip
      Role: {Fn::GetAtt: [ReportRole, Arn]}
      # It has to load any plan that plan or preview could make.
      MemorySize: {Ref: FunctionMemory}
      Timeout: 120
      LoggingConfig: {LogGroup: {Ref: ReportLog}}
      VpcConfig:
        Fn::If: [HasRepositorySubnetIds, {SubnetIds: {Ref: RepositorySubnetIds}, SecurityGroupIds: {Ref: RepositorySecurityGroupIds}}, {Ref: AWS::NoValue}]
      Environment:
        Variables:
          PLUMB__STORE__S3__BUCKET: {Ref: Bucket}
          PLUMB__STORE__S3__REGION: {Ref: AWS::Region}
          PLUMB__STORE__S3__BUCKET_OWNER: {Ref: AWS::AccountId}
          PLUMB__PLANS__HMAC_KEY: {Fn::GetAtt: [PlanKey, Arn]}
          PLUMB_WORKER_TIMEOUT_SECONDS: {Ref: WorkerTimeoutSeconds}
          PLUMB_PROTECTED_ESTATES: {Fn::If: [HasProtectedEstates, {Ref: ProtectedEstates}, {Ref: AWS::NoValue}]}
          PLUMB_PROTECTED_PLAN_KEY: {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedPlanKey, Arn]}, {Ref: AWS::NoValue}]}
          PLUMB_LONG_RUNNER_COMPUTE_TYPE: {Ref: LongRunnerComputeType}
          PLUMB_API: {Fn::If: [HasPageAddress, {Ref: PageAddress}, {Fn::GetAtt: [HttpApi, ApiEndpoint]}]}
          PLUMB_WARM_VALIDATE: {Ref: ValidateFunction}
          PLUMB_WARM_PROTECTED_VALIDATE: {Fn::If: [HasProtectedEstates, {Ref: ProtectedValidateFunction}, {Ref: AWS::NoValue}]}
          # Warming must not take one of the few executions that ApplyConcurrency allows.
          PLUMB_WARM_APPLY: {Fn::If: [ReservesConcurrency, {Ref: AWS::NoValue}, {Ref: ApplyFunction}]}
          PLUMB_WARM_PROTECTED_APPLY: {Fn::If: [WarmsProtectedApply, {Ref: ProtectedApplyFunction}, {Ref: AWS::NoValue}]}

  # A managed policy leaves the room of the roles' inline policies to the lists of secrets and topics.
  WarmWorkersPolicy:
    Type: AWS::IAM::ManagedPolicy
    Properties:
      Path: {Fn::Sub: "/plumbline/${AWS::StackName}/"}
      Roles: [{Ref: FetchRole}, {Ref: ReportRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Sid: ReadLambdaQuota
            Effect: Allow
            Action: [lambda:GetAccountSettings]
            Resource: "*"
          - Sid: WarmWorkers
            Effect: Allow
            Action: [lambda:InvokeFunction]
            Resource:
              # BEGIN GENERATED each worker !preview: - {Fn::GetAtt: [<Name>Function, Arn]}
              - {Fn::GetAtt: [PlanFunction, Arn]}
              - {Fn::GetAtt: [ValidateFunction, Arn]}
              - {Fn::GetAtt: [ApplyFunction, Arn]}
              - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedPlanFunction, Arn]}, {Ref: AWS::NoValue}]}
              - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedValidateFunction, Arn]}, {Ref: AWS::NoValue}]}
              - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedApplyFunction, Arn]}, {Ref: AWS::NoValue}]}
              # END GENERATED

  RunRole:
    Type: AWS::IAM::Role
    Properties:
      Description: "Plumbline: the role of the state machine"
      Path: {Fn::If: [HasRolePath, {Ref: RolePath}, {Ref: AWS::NoValue}]}
      PermissionsBoundary: {Fn::If: [HasPermissionsBoundary, {Ref: PermissionsBoundaryArn}, {Ref: AWS::NoValue}]}
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: states.amazonaws.com}
            Action: sts:AssumeRole
      Policies:
        - PolicyName: own
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Sid: CallFunctions
                Effect: Allow
                Action: [lambda:InvokeFunction]
                Resource:
                  # BEGIN GENERATED each step: - {Fn::GetAtt: [<Name>Function, Arn]}
                  - {Fn::GetAtt: [FetchFunction, Arn]}
                  - {Fn::GetAtt: [PreviewFunction, Arn]}
                  - {Fn::GetAtt: [PlanFunction, Arn]}
                  - {Fn::GetAtt: [ValidateFunction, Arn]}
                  - {Fn::GetAtt: [ApplyFunction, Arn]}
                  - {Fn::GetAtt: [ReportFunction, Arn]}
                  - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedPreviewFunction, Arn]}, {Ref: AWS::NoValue}]}
                  - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedPlanFunction, Arn]}, {Ref: AWS::NoValue}]}
                  - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedValidateFunction, Arn]}, {Ref: AWS::NoValue}]}
                  - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedApplyFunction, Arn]}, {Ref: AWS::NoValue}]}
                  # END GENERATED
              - Sid: Announce
                Effect: Allow
                Action: [events:PutEvents]
                Resource: {Fn::Sub: "arn:${AWS::Partition}:events:${AWS::Region}:${AWS::AccountId}:event-bus/default"}
              # Step Functions asks for this while it creates the state machine.
              - Sid: HearOfTheirEnds
                Effect: Allow
                Action: [events:PutTargets, events:PutRule, events:DescribeRule]
                Resource:
                  - {Fn::Sub: "arn:${AWS::Partition}:events:${AWS::Region}:${AWS::AccountId}:rule/StepFunctionsGetEventsForStepFunctionsExecutionRule"}
                  - {Fn::Sub: "arn:${AWS::Partition}:events:${AWS::Region}:${AWS::AccountId}:rule/StepFunctionsGetEventForCodeBuildStartBuildRule"}
              - Fn::If:
                  - HasLongRunner
                  - Sid: StartLongRunners
                    Effect: Allow
                    Action: [codebuild:StartBuild, codebuild:StopBuild, codebuild:BatchGetBuilds]
                    Resource:
                      # BEGIN GENERATED each worker: - {Fn::GetAtt: [<Name>LongRunner, Arn]}
                      - {Fn::GetAtt: [PreviewLongRunner, Arn]}
                      - {Fn::GetAtt: [PlanLongRunner, Arn]}
                      - {Fn::GetAtt: [ValidateLongRunner, Arn]}
                      - {Fn::GetAtt: [ApplyLongRunner, Arn]}
                      - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedPreviewLongRunner, Arn]}, {Ref: AWS::NoValue}]}
                      - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedPlanLongRunner, Arn]}, {Ref: AWS::NoValue}]}
                      - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedValidateLongRunner, Arn]}, {Ref: AWS::NoValue}]}
                      - {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedApplyLongRunner, Arn]}, {Ref: AWS::NoValue}]}
                      # END GENERATED
                  - {Ref: AWS::NoValue}
              - Sid: ReadSweeps
                Effect: Allow
                Action: [s3:GetObject]
                Resource:
                  # BEGIN GENERATED patterns read machine
                  - {Fn::Sub: "${Bucket.Arn}/runs/~drift/*"}
                  # END GENERATED
              - Sid: UseData
                Effect: Allow
                Action: [kms:Decrypt]
                Resource: {Fn::GetAtt: [DataKey, Arn]}
              - Sid: DeliverLogs
                Effect: Allow
                Action:
                  - logs:CreateLogDelivery
                  - logs:GetLogDelivery
                  - logs:UpdateLogDelivery
                  - logs:DeleteLogDelivery
                  - logs:ListLogDeliveries
                  - logs:PutResourcePolicy
                  - logs:DescribeResourcePolicies
                  - logs:DescribeLogGroups
                Resource: "*"
              - Sid: Trace
                Effect: Allow
                Action: [xray:PutTraceSegments, xray:PutTelemetryRecords]
                Resource: "*"

  # Without the prefix /aws/vendedlogs/, every log group that a service writes to takes up room in the account's resource policy for
  # logs, and creating the stack fails once that has 5 120 characters.
  RunLog:
    Type: AWS::Logs::LogGroup
    DeletionPolicy: Delete
    UpdateReplacePolicy: Retain
    Properties:
      LogGroupName: {Fn::Sub: "/aws/vendedlogs/states/${AWS::StackName}"}
      RetentionInDays: {Ref: LogRetentionDays}

  Run:
    Type: AWS::Serverless::StateMachine
    Properties:
      Type: STANDARD
      # The Retry lists in this file are generated too.
      DefinitionUri: functions/run.asl.json
      Role: {Fn::GetAtt: [RunRole, Arn]}
      DefinitionSubstitutions:
        # BEGIN GENERATED each standard step: <Name>Function: {Fn::GetAtt: [<Name>Function, Arn]}
        FetchFunction: {Fn::GetAtt: [FetchFunction, Arn]}
        PreviewFunction: {Fn::GetAtt: [PreviewFunction, Arn]}
        PlanFunction: {Fn::GetAtt: [PlanFunction, Arn]}
        ValidateFunction: {Fn::GetAtt: [ValidateFunction, Arn]}
        ApplyFunction: {Fn::GetAtt: [ApplyFunction, Arn]}
        ReportFunction: {Fn::GetAtt: [ReportFunction, Arn]}
        # END GENERATED
        # BEGIN GENERATED each worker: <Name>LongRunner: {Fn::Sub: "${AWS::StackName}-<label>"}
        PreviewLongRunner: {Fn::Sub: "${AWS::StackName}-preview"}
        PlanLongRunner: {Fn::Sub: "${AWS::StackName}-plan"}
        ValidateLongRunner: {Fn::Sub: "${AWS::StackName}-validate"}
        ApplyLongRunner: {Fn::Sub: "${AWS::StackName}-apply"}
        ProtectedPreviewLongRunner: {Fn::Sub: "${AWS::StackName}-protected-preview"}
        ProtectedPlanLongRunner: {Fn::Sub: "${AWS::StackName}-protected-plan"}
        ProtectedValidateLongRunner: {Fn::Sub: "${AWS::StackName}-protected-validate"}
        ProtectedApplyLongRunner: {Fn::Sub: "${AWS::StackName}-protected-apply"}
        # END GENERATED
        # BEGIN GENERATED each protected: <Name>Function: {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [<Name>Function, Arn]}, unused]}
        ProtectedPreviewFunction: {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedPreviewFunction, Arn]}, unused]}
        ProtectedPlanFunction: {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedPlanFunction, Arn]}, unused]}
        ProtectedValidateFunction: {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedValidateFunction, Arn]}, unused]}
        ProtectedApplyFunction: {Fn::If: [HasProtectedEstates, {Fn::GetAtt: [ProtectedApplyFunction, Arn]}, unused]}
        # END GENERATED
        Bucket: {Ref: Bucket}
      Tracing: {Enabled: true}
      Logging:
        Level: ERROR
        IncludeExecutionData: false
        Destinations: [{CloudWatchLogsLogGroup: {LogGroupArn: {Fn::GetAtt: [RunLog, Arn]}}}]

  # A policy of its own, since it names the state machine that is made with the role.
  RunSweepPolicy:
    Type: AWS::IAM::Policy
    Properties:
      PolicyName: sweep
      Roles: [{Ref: RunRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Sid: StartRunsOfASweep
            Effect: Allow
            Action: [states:StartExecution]
            Resource: {Ref: Run}
          - Sid: FollowThem
            Effect: Allow
            Action: [states:DescribeExecution, states:StopExecution]
            # Those of runs, and those that the map itself makes.
            Resource:
              - {Fn::Sub: "arn:${AWS::Partition}:states:${AWS::Region}:${AWS::AccountId}:execution:${Run.Name}:*"}
              - {Fn::Sub: "arn:${AWS::Partition}:states:${AWS::Region}:${AWS::AccountId}:execution:${Run.Name}/*"}

  # A separate policy, because the state machine depends on the report function and so on its role.
  ReportRunsPolicy:
    Type: AWS::IAM::Policy
    Properties:
      PolicyName: Runs
      Roles: [{Ref: ReportRole}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - {Sid: StartDependentRuns, Effect: Allow, Action: [states:StartExecution], Resource: {Ref: Run}}
          - {Sid: WakeWaitingRuns, Effect: Allow, Action: [states:SendTaskSuccess, states:SendTaskFailure], Resource: "*"}

  HttpApi:
    Type: AWS::ApiGatewayV2::Api
    Properties:
      Name: {Fn::Sub: "${AWS::StackName}"}
      ProtocolType: HTTP
      Description: Plumbline

  HttpApiLog:
    Type: AWS::Logs::LogGroup
    DeletionPolicy: Delete
    UpdateReplacePolicy: Retain
    Properties:
      LogGroupName: {Fn::Sub: "/aws/vendedlogs/apigateway/${AWS::StackName}"}
      RetentionInDays: {Ref: LogRetentionDays}

  HttpApiStage:
    Type: AWS::ApiGatewayV2::Stage
    Properties:
      ApiId: {Ref: HttpApi}
      StageName: "$default"
      AutoDeploy: true
      DefaultRouteSettings: {ThrottlingBurstLimit: 50, ThrottlingRateLimit: 20}
      AccessLogSettings:
        DestinationArn: {Fn::GetAtt: [HttpApiLog, Arn]}
        Format: '{"requestId":"$context.requestId","route":"$context.httpMethod $context.path","status":"$context.status","ip":"$context.identity.sourceIp","caller":"$context.identity.userArn"}'

  HttpApiIntegration:
    Type: AWS::ApiGatewayV2::Integration
    Properties:
      ApiId: {Ref: HttpApi}
      IntegrationType: AWS_PROXY
      PayloadFormatVersion: "2.0"
      IntegrationUri: {Fn::GetAtt: [ApiFunction, Arn]}

  HttpApiPermission:
    Type: AWS::Lambda::Permission
    Properties:
      Action: lambda:InvokeFunction
      FunctionName: {Ref: ApiFunction}
      Principal: apigateway.amazonaws.com
      SourceArn: {Fn::Sub: "arn:${AWS::Partition}:execute-api:${AWS::Region}:${AWS::AccountId}:${HttpApi}/*"}

  JwtAuthorizer:
    Type: AWS::ApiGatewayV2::Authorizer
    Condition: HasJwtIssuer
    Properties:
      ApiId: {Ref: HttpApi}
      Name: jwt
      AuthorizerType: JWT
      IdentitySource: ["$request.header.Authorization"]
      JwtConfiguration: {Issuer: {Ref: JwtIssuer}, Audience: {Ref: JwtAudience}}

  GitHubWebhookRoute:
    Type: AWS::ApiGatewayV2::Route
    Properties:
      ApiId: {Ref: HttpApi}
      RouteKey: "POST /webhooks/github"
      AuthorizationType: NONE
      Target: {Fn::Sub: "integrations/${HttpApiIntegration}"}

  GitLabWebhookRoute:
    Type: AWS::ApiGatewayV2::Route
    Properties:
      ApiId: {Ref: HttpApi}
      RouteKey: "POST /webhooks/gitlab"
      AuthorizationType: NONE
      Target: {Fn::Sub: "integrations/${HttpApiIntegration}"}

  GiteaWebhookRoute:
    Type: AWS::ApiGatewayV2::Route
    Properties:
      ApiId: {Ref: HttpApi}
      RouteKey: "POST /webhooks/gitea"
      AuthorizationType: NONE
      Target: {Fn::Sub: "integrations/${HttpApiIntegration}"}

  # With these routes, an IAM policy can name a request's method and path. The ARN of a $default route has neither.
  GetRoute:
    Type: AWS::ApiGatewayV2::Route
    Properties:
      ApiId: {Ref: HttpApi}
      RouteKey: "GET /{proxy+}"
      AuthorizationType: {Fn::If: [HasJwtIssuer, JWT, AWS_IAM]}
      AuthorizerId: {Fn::If: [HasJwtIssuer, {Ref: JwtAuthorizer}, {Ref: AWS::NoValue}]}
      Target: {Fn::Sub: "integrations/${HttpApiIntegration}"}

  PostRoute:
    Type: AWS::ApiGatewayV2::Route
    Properties:
      ApiId: {Ref: HttpApi}
      RouteKey: "POST /{proxy+}"
      AuthorizationType: {Fn::If: [HasJwtIssuer, JWT, AWS_IAM]}
      AuthorizerId: {Fn::If: [HasJwtIssuer, {Ref: JwtAuthorizer}, {Ref: AWS::NoValue}]}
      Target: {Fn::Sub: "integrations/${HttpApiIntegration}"}

  DashboardRoute:
    Type: AWS::ApiGatewayV2::Route
    Properties:
      ApiId: {Ref: HttpApi}
      RouteKey: "GET /"
      AuthorizationType: {Fn::If: [HasJwtIssuer, JWT, AWS_IAM]}
      AuthorizerId: {Fn::If: [HasJwtIssuer, {Ref: JwtAuthorizer}, {Ref: AWS::NoValue}]}
      Target: {Fn::Sub: "integrations/${HttpApiIntegration}"}

  # Browsers cannot sign requests, so they use a second API without an authorizer. The function requires a session cookie there.
  PagesApi:
    Type: AWS::ApiGatewayV2::Api
    Condition: HasLoginSecretArns
    Properties:
      Name: {Fn::Sub: "${AWS::StackName}-pages"}
      ProtocolType: HTTP
      Description: "Plumbline's pages, for browsers"

  PagesApiStage:
    Type: AWS::ApiGatewayV2::Stage
    Condition: HasLoginSecretArns
    Properties:
      ApiId: {Ref: PagesApi}
      StageName: "$default"
      AutoDeploy: true
      DefaultRouteSettings: {ThrottlingBurstLimit: 50, ThrottlingRateLimit: 20}
      AccessLogSettings:
        DestinationArn: {Fn::GetAtt: [HttpApiLog, Arn]}
        Format: '{"requestId":"$context.requestId","route":"$context.httpMethod $context.path","status":"$context.status","ip":"$context.identity.sourceIp","caller":"$context.identity.userArn"}'

  PagesApiIntegration:
    Type: AWS::ApiGatewayV2::Integration
    Condition: HasLoginSecretArns
    Properties:
      ApiId: {Ref: PagesApi}
      IntegrationType: AWS_PROXY
      PayloadFormatVersion: "2.0"
      IntegrationUri: {Fn::GetAtt: [ApiFunction, Arn]}

  PagesApiPermission:
    Type: AWS::Lambda::Permission
    Condition: HasLoginSecretArns
    Properties:
      Action: lambda:InvokeFunction
      FunctionName: {Ref: ApiFunction}
      Principal: apigateway.amazonaws.com
      SourceArn: {Fn::Sub: "arn:${AWS::Partition}:execute-api:${AWS::Region}:${AWS::AccountId}:${PagesApi}/*"}

  PagesRoute:
    Type: AWS::ApiGatewayV2::Route
    Condition: HasLoginSecretArns
    Properties:
      ApiId: {Ref: PagesApi}
      RouteKey: "$default"
      AuthorizationType: NONE
      Target: {Fn::Sub: "integrations/${PagesApiIntegration}"}

  DriftRole:
    Type: AWS::IAM::Role
    Properties:
      Description: "Plumbline: the role of the drift schedule"
      Path: {Fn::If: [HasRolePath, {Ref: RolePath}, {Ref: AWS::NoValue}]}
      PermissionsBoundary: {Fn::If: [HasPermissionsBoundary, {Ref: PermissionsBoundaryArn}, {Ref: AWS::NoValue}]}
      AssumeRolePolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Effect: Allow
            Principal: {Service: scheduler.amazonaws.com}
            Action: sts:AssumeRole
      Policies:
        - PolicyName: own
          PolicyDocument:
            Version: "2012-10-17"
            Statement:
              - Sid: CallApi
                Effect: Allow
                Action: [lambda:InvokeFunction]
                Resource: {Fn::GetAtt: [ApiFunction, Arn]}
              - Sid: KeepUndelivered
                Effect: Allow
                Action: [sqs:SendMessage]
                Resource: {Fn::GetAtt: [Undelivered, Arn]}

  DriftSchedule:
    Type: AWS::Scheduler::Schedule
    Condition: HasDriftSchedule
    Properties:
      Description: "Starts a drift scan of every estate without a schedule of its own"
      ScheduleExpression: {Ref: DriftScheduleExpression}
      FlexibleTimeWindow: {Mode: "OFF"}
      Target:
        Arn: {Fn::GetAtt: [ApiFunction, Arn]}
        RoleArn: {Fn::GetAtt: [DriftRole, Arn]}
        Input: '{"source":"aws.scheduler","time":"<aws.scheduler.scheduled-time>"}'
        DeadLetterConfig: {Arn: {Fn::GetAtt: [Undelivered, Arn]}}
        RetryPolicy: {MaximumRetryAttempts: 5, MaximumEventAgeInSeconds: 3600}

  EstateSchedules:
    Type: AWS::Scheduler::Schedule
    Properties:
      Description: "Starts the drift scans whose schedule in deployment.toml is due, and the runs of pushes whose deliveries were lost"
      # The api function looks back exactly this far.
      ScheduleExpression: "cron(0/5 * * * ? *)"
      FlexibleTimeWindow: {Mode: "OFF"}
      Target:
        Arn: {Fn::GetAtt: [ApiFunction, Arn]}
        RoleArn: {Fn::GetAtt: [DriftRole, Arn]}
        Input: '{"source":"aws.scheduler","schedules":"estates","time":"<aws.scheduler.scheduled-time>"}'
        DeadLetterConfig: {Arn: {Fn::GetAtt: [Undelivered, Arn]}}
        RetryPolicy: {MaximumRetryAttempts: 5, MaximumEventAgeInSeconds: 3600}

  # anything-but never matches a missing field, so each optional field also has `exists: false`.
  DriftEventRule:
    Type: AWS::Events::Rule
    Condition: HasDriftEvents
    Properties:
      Description: "Sends CloudTrail's successful write events to Plumbline"
      # In this state, a rule gets no read-only management events, except those of a few services.
      State: ENABLED
      EventPattern:
        # PutEvents refuses these sources, so only AWS can send a matching event.
        source: [{prefix: "aws."}]
        detail-type: ["AWS API Call via CloudTrail"]
        detail:
          eventCategory: [Management, {exists: false}]
          readOnly: [false, {exists: false}]
          errorCode: [{exists: false}]
          # These calls are frequent, and name a resource without changing its configuration.
          eventName:
            - anything-but:
                - AssumeRole
                - AssumeRoleWithSAML
                - AssumeRoleWithWebIdentity
                - CreateGrant
                - CreateLogStream
                - PutEvaluations
                - PutInventory
                - SendTaskHeartbeat
                - StartBuild
                - StartExecution
                - StartQuery
                - UpdateInstanceAssociationStatus
                - UpdateInstanceInformation
          # Handling an event makes calls that CloudTrail records. Without this, they would be handled in turn.
          # A pattern has at most 2 048 characters, so api itself drops the events of the protected workers.
          userIdentity:
            sessionContext:
              sessionIssuer:
                arn:
                  - {exists: false}
                  - anything-but:
                      # BEGIN GENERATED each standard: - {Fn::GetAtt: [<Name>Role, Arn]}
                      - {Fn::GetAtt: [ApiRole, Arn]}
                      - {Fn::GetAtt: [FetchRole, Arn]}
                      - {Fn::GetAtt: [PreviewRole, Arn]}
                      - {Fn::GetAtt: [PlanRole, Arn]}
                      - {Fn::GetAtt: [ValidateRole, Arn]}
                      - {Fn::GetAtt: [ApplyRole, Arn]}
                      - {Fn::GetAtt: [ReportRole, Arn]}
                      # END GENERATED
                      - {Fn::GetAtt: [RunRole, Arn]}
                      - {Fn::GetAtt: [DriftRole, Arn]}
      Targets:
        - Id: queue
          Arn: {Fn::GetAtt: [DriftEventQueue, Arn]}

  DriftEventQueue:
    Type: AWS::SQS::Queue
    Condition: HasDriftEvents
    Properties:
      SqsManagedSseEnabled: true
      # The schedule finds what an expired event would have.
      MessageRetentionPeriod: 25200
      # AWS recommends six times the function's timeout, plus the batching window.
      VisibilityTimeout: 180
      # A throttled delivery counts as a receive. These last six hours, like Lambda's retries of a throttled schedule.
      RedrivePolicy: {deadLetterTargetArn: {Fn::GetAtt: [Undelivered, Arn]}, maxReceiveCount: 120}

  DriftEventQueuePolicy:
    Type: AWS::SQS::QueuePolicy
    Condition: HasDriftEvents
    Properties:
      Queues: [{Ref: DriftEventQueue}]
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Sid: RuleSends
            Effect: Allow
            Principal: {Service: events.amazonaws.com}
            Action: sqs:SendMessage
            Resource: {Fn::GetAtt: [DriftEventQueue, Arn]}
            Condition: {ArnEquals: {aws:SourceArn: {Fn::GetAtt: [DriftEventRule, Arn]}}}
          # A finding names the principal of its event, so a broad policy in the account must not be enough to send one.
          - Sid: NoOtherSenders
            Effect: Deny
            Principal: "*"
            Action: sqs:SendMessage
            Resource: {Fn::GetAtt: [DriftEventQueue, Arn]}
            Condition: {ArnNotEquals: {aws:SourceArn: {Fn::GetAtt: [DriftEventRule, Arn]}}}

  DriftEventMapping:
    Type: AWS::Lambda::EventSourceMapping
    Condition: HasDriftEvents
    Properties:
      EventSourceArn: {Fn::GetAtt: [DriftEventQueue, Arn]}
      FunctionName: {Ref: ApiFunction}
      BatchSize: 100
      MaximumBatchingWindowInSeconds: 1
      # The lowest limit that Lambda accepts. A burst waits in the queue, and leaves the account's quota to webhooks and approvals.
      ScalingConfig: {MaximumConcurrency: 2}

  # Extends ProtectStackPolicy to the optional resources above. That policy protects this one through the path.
  ProtectDriftEventsPolicy:
    Type: AWS::IAM::ManagedPolicy
    Condition: HasDriftEvents
    Properties:
      Path: {Fn::Sub: "/plumbline/${AWS::StackName}/"}
      # BEGIN GENERATED roles worker
      Roles: [{Ref: PreviewRole}, {Ref: PlanRole}, {Ref: ValidateRole}, {Ref: ApplyRole}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedPreviewRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedPlanRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedValidateRole}, {Ref: AWS::NoValue}]}, {Fn::If: [HasProtectedEstates, {Ref: ProtectedApplyRole}, {Ref: AWS::NoValue}]}]
      # END GENERATED
      PolicyDocument:
        Version: "2012-10-17"
        Statement:
          - Sid: RuleQueueAndMapping
            Effect: Deny
            Action: ["events:*", "lambda:*", "sqs:*"]
            Resource:
              - {Fn::GetAtt: [DriftEventRule, Arn]}
              - {Fn::GetAtt: [DriftEventQueue, Arn]}
              - {Fn::Sub: "arn:${AWS::Partition}:lambda:${AWS::Region}:${AWS::AccountId}:event-source-mapping:${DriftEventMapping}"}

  DriftEventsDelayedAlarm:
    Type: AWS::CloudWatch::Alarm
    Condition: HasDriftEvents
    Properties:
      AlarmDescription: "A CloudTrail event has waited for ten minutes, so drift is reported late. See the api function's log"
      Namespace: AWS/SQS
      MetricName: ApproximateAgeOfOldestMessage
      Dimensions: [{Name: QueueName, Value: {Fn::GetAtt: [DriftEventQueue, QueueName]}}]
      Statistic: Maximum
      Period: 300
      EvaluationPeriods: 1
      Threshold: 600
      ComparisonOperator: GreaterThanThreshold
      TreatMissingData: notBreaching
      AlarmActions: [{Ref: Topic}]

  UndeliveredAlarm:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmDescription: "A scheduled drift scan did not start, or a CloudTrail event was not handled. See the queue Undelivered, and purge it to clear this alarm"
      Namespace: AWS/SQS
      MetricName: ApproximateNumberOfMessagesVisible
      Dimensions: [{Name: QueueName, Value: {Fn::GetAtt: [Undelivered, QueueName]}}]
      Statistic: Maximum
      Period: 300
      EvaluationPeriods: 1
      Threshold: 0
      ComparisonOperator: GreaterThanThreshold
      TreatMissingData: notBreaching
      AlarmActions: [{Ref: Topic}]

  RunsFailedAlarm:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmDescription: "A run failed, a check rejected its plan, or its approval timed out. See the run's report"
      Namespace: AWS/States
      MetricName: ExecutionsFailed
      Dimensions: [{Name: StateMachineArn, Value: {Ref: Run}}]
      Statistic: Sum
      Period: 300
      EvaluationPeriods: 1
      Threshold: 0
      ComparisonOperator: GreaterThanThreshold
      TreatMissingData: notBreaching
      AlarmActions: [{Ref: Topic}]

  RunsAbortedAlarm:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmDescription: "An execution was stopped, so its run has no report. See the execution in Step Functions"
      Namespace: AWS/States
      MetricName: ExecutionsAborted
      Dimensions: [{Name: StateMachineArn, Value: {Ref: Run}}]
      Statistic: Sum
      Period: 300
      EvaluationPeriods: 1
      Threshold: 0
      ComparisonOperator: GreaterThanThreshold
      TreatMissingData: notBreaching
      AlarmActions: [{Ref: Topic}]

  ApiErrorsAlarm:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmDescription: "The api function failed. See its log"
      Namespace: AWS/Lambda
      MetricName: Errors
      Dimensions: [{Name: FunctionName, Value: {Ref: ApiFunction}}]
      Statistic: Sum
      Period: 300
      EvaluationPeriods: 1
      Threshold: 0
      ComparisonOperator: GreaterThanThreshold
      TreatMissingData: notBreaching
      AlarmActions: [{Ref: Topic}]

  # The function answers most faults with a 503, which Lambda does not count as an error.
  ApiServerErrorsAlarm:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmDescription: "The API responded with a 5xx status, so a webhook may be lost. See the api function's log"
      Namespace: AWS/ApiGateway
      MetricName: 5xx
      Dimensions: [{Name: ApiId, Value: {Ref: HttpApi}}]
      Statistic: Sum
      Period: 300
      EvaluationPeriods: 1
      Threshold: 0
      ComparisonOperator: GreaterThanThreshold
      TreatMissingData: notBreaching
      AlarmActions: [{Ref: Topic}]

  PagesServerErrorsAlarm:
    Type: AWS::CloudWatch::Alarm
    Condition: HasLoginSecretArns
    Properties:
      AlarmDescription: "A page responded with a 5xx status. See the api function's log"
      Namespace: AWS/ApiGateway
      MetricName: 5xx
      Dimensions: [{Name: ApiId, Value: {Ref: PagesApi}}]
      Statistic: Sum
      Period: 300
      EvaluationPeriods: 1
      Threshold: 0
      ComparisonOperator: GreaterThanThreshold
      TreatMissingData: notBreaching
      AlarmActions: [{Ref: Topic}]

  # An HTTP API has no metric for the requests that it throttles.
  ThrottledRequestsFilter:
    Type: AWS::Logs::MetricFilter
    Properties:
      LogGroupName: {Ref: HttpApiLog}
      FilterPattern: '{ $.status = "429" }'
      MetricTransformations: [{MetricNamespace: {Fn::Sub: "Plumbline/${AWS::StackName}"}, MetricName: ThrottledRequests, MetricValue: "1"}]

  RequestsThrottledAlarm:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmDescription: "API Gateway throttled a request, so a webhook may be lost. See the API's access log"
      Namespace: {Fn::Sub: "Plumbline/${AWS::StackName}"}
      MetricName: ThrottledRequests
      Statistic: Sum
      Period: 300
      EvaluationPeriods: 1
      Threshold: 0
      ComparisonOperator: GreaterThanThreshold
      TreatMissingData: notBreaching
      AlarmActions: [{Ref: Topic}]

  ApiThrottledAlarm:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmDescription: "Lambda throttled the api function, so a webhook may be lost. Set or raise ApiConcurrency, which may need a higher concurrency quota"
      Namespace: AWS/Lambda
      MetricName: Throttles
      Dimensions: [{Name: FunctionName, Value: {Ref: ApiFunction}}]
      Statistic: Sum
      Period: 300
      EvaluationPeriods: 1
      Threshold: 0
      ComparisonOperator: GreaterThanThreshold
      TreatMissingData: notBreaching
      AlarmActions: [{Ref: Topic}]

  # Throttled steps are retried, so only lasting throttles matter. The steps share the account's quota, and every run starts with fetch.
  StepsThrottledAlarm:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmDescription: "Lambda has throttled new runs for 15 minutes. Raise the account's concurrency quota, or lower DriftConcurrency"
      Namespace: AWS/Lambda
      MetricName: Throttles
      Dimensions: [{Name: FunctionName, Value: {Ref: FetchFunction}}]
      Statistic: Sum
      Period: 300
      EvaluationPeriods: 3
      Threshold: 0
      ComparisonOperator: GreaterThanThreshold
      TreatMissingData: notBreaching
      AlarmActions: [{Ref: Topic}]

  ReportErrorsAlarm:
    Type: AWS::CloudWatch::Alarm
    Properties:
      AlarmDescription: "The report function failed. See its log"
      Namespace: AWS/Lambda
      MetricName: Errors
      Dimensions: [{Name: FunctionName, Value: {Ref: ReportFunction}}]
      Statistic: Sum
      Period: 300
      EvaluationPeriods: 1
      Threshold: 0
      ComparisonOperator: GreaterThanThreshold
      TreatMissingData: notBreaching
      AlarmActions: [{Ref: Topic}]

Outputs:
  Api:
    Description: "The address of the API. Webhooks go to /webhooks/github, /webhooks/gitlab and /webhooks/gitea"
    Value: {Fn::GetAtt: [HttpApi, ApiEndpoint]}
  Bucket:
    Description: "The bucket. It has deployment.toml under settings/, and provider packages under providers/"
    Value: {Ref: Bucket}
  Topic:
    Description: "The SNS topic for alarms, and for runs if deployment.toml names it as sns_topic"
    Value: {Ref: Topic}
  PlanKey:
    Description: "The HMAC key that authenticates plans"
    Value: {Fn::GetAtt: [PlanKey, Arn]}
  PlanPrincipals:
    Description: "The roles of plan, validate and preview. The roles in PlanRoleArns must trust all three"
    Value: {Fn::Sub: "${PlanRole.Arn},${ValidateRole.Arn},${PreviewRole.Arn}"}
  ApplyPrincipal:
    Description: "The role of apply. The roles in ApplyRoleArns must trust it"
    Value: {Fn::GetAtt: [ApplyRole, Arn]}
  ProtectedPlanPrincipals:
    Condition: HasProtectedEstates
    Description: "The roles of the protected plan, validate and preview. The roles in ProtectedPlanRoleArns must trust all three, and not PlanPrincipals"
    Value: {Fn::Sub: "${ProtectedPlanRole.Arn},${ProtectedValidateRole.Arn},${ProtectedPreviewRole.Arn}"}
  ProtectedApplyPrincipal:
    Condition: HasProtectedEstates
    Description: "The role of the protected apply. The roles in ProtectedApplyRoleArns must trust it, and not ApplyPrincipal"
    Value: {Fn::GetAtt: [ProtectedApplyRole, Arn]}
  ReportPrincipal:
    Description: "The role of report. The KMS key of an encrypted topic in NotificationTopicArns must allow it"
    Value: {Fn::GetAtt: [ReportRole, Arn]}
  Pages:
    Condition: HasLoginSecretArns
    Description: "The address for browsers, if LoginSecretArns is set. Register its /login/callback with the OIDC issuer"
    Value: {Fn::GetAtt: [PagesApi, ApiEndpoint]}
