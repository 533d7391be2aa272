# Two objects of each of twelve types. Every name ends with the index of its instance.

locals {
  names = ["soak-0", "soak-1"]
  tags  = { team = "platform" }
}

resource "aws_iam_role" "named" {
  count = 2
  name  = local.names[count.index]
  tags  = local.tags
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "lambda.amazonaws.com" } }]
  })
}

resource "aws_iam_instance_profile" "named" {
  count = 2
  name  = local.names[count.index]
  role  = aws_iam_role.named[count.index].name
}

resource "aws_iam_user" "named" {
  count = 2
  name  = local.names[count.index]
}

resource "aws_iam_policy" "named" {
  count = 2
  name  = local.names[count.index]
  policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "s3:GetObject", Resource = "${aws_s3_bucket.named[count.index].arn}/*" }]
  })
}

resource "aws_s3_bucket" "named" {
  count  = 2
  bucket = local.names[count.index]
}

resource "aws_sns_topic" "named" {
  count        = 2
  name         = local.names[count.index]
  display_name = "Alerts"
}

resource "aws_cloudwatch_log_group" "named" {
  count             = 2
  name              = local.names[count.index]
  retention_in_days = 7
}

resource "aws_security_group" "named" {
  count = 2
  name  = local.names[count.index]
  ingress {
    from_port   = 443
    to_port     = 443
    protocol    = "tcp"
    cidr_blocks = ["10.0.0.0/8"]
  }
}

resource "aws_launch_template" "named" {
  count         = 2
  name          = local.names[count.index]
  instance_type = "t3.micro"
}

resource "aws_ecr_repository" "named" {
  count = 2
  name  = local.names[count.index]
  tags  = local.tags
}

resource "aws_secretsmanager_secret" "named" {
  count = 2
  name  = local.names[count.index]
}

resource "aws_ssm_parameter" "named" {
  count          = 2
  name           = local.names[count.index]
  type           = "String"
  insecure_value = aws_sns_topic.named[count.index].arn
}
