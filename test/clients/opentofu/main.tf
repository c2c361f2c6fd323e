# A typical configuration: a bucket with its settings, and the users and roles that may read the bucket.
terraform {
  required_providers {
    aws = { source = "registry.terraform.io/hashicorp/aws" }
  }
}
variable "endpoint" { type = string }
variable "name" { type = string }
variable "stage" { type = string }

provider "aws" {
  region            = "us-east-1"
  s3_use_path_style = true
  endpoints {
    s3        = var.endpoint
    s3control = var.endpoint
    iam       = var.endpoint
    sts       = var.endpoint
  }
}

resource "aws_s3_bucket" "data" {
  bucket = var.name
  tags   = { team = "data", stage = var.stage }
}
resource "aws_s3_bucket_versioning" "data" {
  bucket = aws_s3_bucket.data.id
  versioning_configuration { status = "Enabled" }
}
resource "aws_s3_bucket_policy" "data" {
  bucket = aws_s3_bucket.data.id
  policy = jsonencode({
    Version = "2012-10-17"
    Statement = [{
      Effect    = "Allow"
      Principal = { AWS = aws_iam_user.backup.arn }
      Action    = ["s3:GetObject", "s3:ListBucket"]
      Resource  = [aws_s3_bucket.data.arn, "${aws_s3_bucket.data.arn}/*"]
    }]
  })
}
resource "aws_s3_bucket_lifecycle_configuration" "data" {
  bucket = aws_s3_bucket.data.id
  rule {
    id     = "old"
    status = "Enabled"
    filter { prefix = "logs/" }
    expiration { days = 30 }
    noncurrent_version_expiration { noncurrent_days = 7 }
    abort_incomplete_multipart_upload { days_after_initiation = 2 }
    transition {
      days          = 10
      storage_class = "STANDARD_IA"
    }
    noncurrent_version_transition {
      noncurrent_days = 3
      storage_class   = "STANDARD_IA"
    }
  }
  rule {
    id     = "cool"
    status = "Enabled"
    filter { object_size_greater_than = 4096 }
    transition {
      days          = 0
      storage_class = "STANDARD_IA"
    }
    noncurrent_version_transition {
      noncurrent_days           = 1
      newer_noncurrent_versions = 2
      storage_class             = "STANDARD_IA"
    }
  }
  depends_on = [aws_s3_bucket_versioning.data]
}
resource "aws_s3_bucket_cors_configuration" "data" {
  bucket = aws_s3_bucket.data.id
  cors_rule {
    allowed_headers = ["*"]
    allowed_methods = ["GET", "PUT"]
    allowed_origins = ["https://app.example.org"]
    expose_headers  = ["ETag"]
    max_age_seconds = 3000
  }
}
resource "aws_s3_bucket_public_access_block" "data" {
  bucket                  = aws_s3_bucket.data.id
  block_public_acls       = true
  block_public_policy     = true
  ignore_public_acls      = true
  restrict_public_buckets = true
}
resource "aws_s3_bucket_server_side_encryption_configuration" "data" {
  bucket = aws_s3_bucket.data.id
  rule {
    apply_server_side_encryption_by_default { sse_algorithm = "AES256" }
  }
}
resource "aws_s3_object" "readme" {
  bucket  = aws_s3_bucket.data.id
  key     = "readme.txt"
  content = "hello"
  tags    = { kind = "note" }
}

resource "aws_iam_user" "backup" {
  name          = "${var.name}-backup"
  force_destroy = true
  tags          = { team = "data" }
}
resource "aws_iam_access_key" "backup" { user = aws_iam_user.backup.name }
resource "aws_iam_group" "staff" { name = "${var.name}-staff" }
resource "aws_iam_user_group_membership" "backup" {
  user   = aws_iam_user.backup.name
  groups = [aws_iam_group.staff.name]
}
data "aws_iam_policy_document" "read" {
  statement {
    actions   = ["s3:GetObject"]
    resources = ["${aws_s3_bucket.data.arn}/*"]
  }
}
resource "aws_iam_policy" "read" {
  name   = "${var.name}-read"
  policy = data.aws_iam_policy_document.read.json
  tags   = { team = "data" }
}
resource "aws_iam_group_policy_attachment" "staff" {
  group      = aws_iam_group.staff.name
  policy_arn = aws_iam_policy.read.arn
}
resource "aws_iam_user_policy" "backup" {
  name   = "inline"
  user   = aws_iam_user.backup.name
  policy = data.aws_iam_policy_document.read.json
}
resource "aws_iam_role" "reader" {
  name        = "${var.name}-reader"
  description = "for ${var.stage}"
  assume_role_policy = jsonencode({
    Version   = "2012-10-17"
    Statement = [{ Effect = "Allow", Principal = { AWS = aws_iam_user.backup.arn }, Action = "sts:AssumeRole" }]
  })
}
resource "aws_iam_role_policy_attachment" "reader" {
  role       = aws_iam_role.reader.name
  policy_arn = "arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess"
}
