terraform {
  required_providers {
    aws = { source = "hashicorp/aws", version = "~> 6.0" }
  }
}

provider "aws" {
  skip_credentials_validation = true
  skip_metadata_api_check     = true
  skip_requesting_account_id  = true
  s3_use_path_style           = true
}

variable "release" {
  default = 1
}

locals {
  assume = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Action = "sts:AssumeRole", Principal = { Service = "ec2.amazonaws.com" } }]
  })
  policy = jsonencode({ Version = "2012-10-17", Statement = [{ Effect = "Allow", Action = "s3:*", Resource = "*" }] })
}

resource "terraform_data" "release" {
  input = var.release
}

resource "aws_vpc" "side" {
  count      = 2
  cidr_block = "10.${count.index}.0.0/16"
  tags       = { release = max(var.release, 2) }
}

resource "aws_vpc_peering_connection" "link" {
  vpc_id      = aws_vpc.side[0].id
  peer_vpc_id = aws_vpc.side[1].id
  auto_accept = true
}

resource "aws_vpc_peering_connection_options" "link" {
  vpc_peering_connection_id = aws_vpc_peering_connection.link.id

  accepter {
    allow_remote_vpc_dns_resolution = true
  }
}

resource "aws_subnet" "app" {
  vpc_id     = aws_vpc.side[0].id
  cidr_block = "10.0.1.0/24"
}

resource "aws_internet_gateway" "out" {}

resource "aws_internet_gateway_attachment" "out" {
  internet_gateway_id = aws_internet_gateway.out.id
  vpc_id              = aws_vpc.side[0].id
}

resource "aws_route_table" "app" {
  vpc_id = aws_vpc.side[0].id
}

resource "aws_route" "peer" {
  route_table_id            = aws_route_table.app.id
  destination_cidr_block    = "10.1.0.0/16"
  vpc_peering_connection_id = aws_vpc_peering_connection.link.id
}

resource "aws_network_acl" "app" {
  vpc_id = aws_vpc.side[0].id
}

resource "aws_network_acl_rule" "https" {
  network_acl_id = aws_network_acl.app.id
  rule_number    = 100
  protocol       = "tcp"
  rule_action    = "allow"
  cidr_block     = "10.0.0.0/8"
  from_port      = 443
  to_port        = 443
}

resource "aws_security_group" "web" {
  name   = "web"
  vpc_id = aws_vpc.side[0].id
  tags   = { release = max(var.release, 2) }
}

resource "aws_vpc_security_group_ingress_rule" "web" {
  for_each          = toset(var.release < 3 ? ["443", "8080"] : ["443", "80"])
  security_group_id = aws_security_group.web.id
  cidr_ipv4         = "10.0.0.0/8"
  ip_protocol       = "tcp"
  from_port         = each.key
  to_port           = each.key
}

resource "aws_network_interface" "app" {
  subnet_id = aws_subnet.app.id
}

resource "aws_network_interface_sg_attachment" "app" {
  network_interface_id = aws_network_interface.app.id
  security_group_id    = aws_security_group.web.id
}

resource "aws_iam_role" "app" {
  name               = "app"
  assume_role_policy = local.assume
}

resource "aws_iam_policy" "named" {
  for_each = toset(["read", "write", "admin"])
  name     = each.key
  policy   = local.policy
}

resource "aws_iam_role_policy_attachment" "app" {
  for_each   = toset(var.release < 3 ? ["read"] : ["read", "write"])
  role       = aws_iam_role.app.name
  policy_arn = aws_iam_policy.named[each.key].arn
}

resource "aws_s3_bucket" "invoices" {
  bucket = "invoices"
}

resource "aws_s3_bucket_acl" "invoices" {
  bucket = aws_s3_bucket.invoices.id
  acl    = "private"
}

resource "aws_sns_topic" "jobs" {
  name = "jobs"
}

output "ids" {
  value = {
    vpc      = aws_vpc.side[0].id
    group    = aws_security_group.web.id
    table    = aws_route_table.app.id
    acl      = aws_network_acl.app.id
    peering  = aws_vpc_peering_connection.link.id
    topic    = aws_sns_topic.jobs.arn
    gateway  = aws_internet_gateway.out.id
    attached = aws_internet_gateway.out.vpc_id
    admin    = aws_iam_policy.named["admin"].arn
  }
}
