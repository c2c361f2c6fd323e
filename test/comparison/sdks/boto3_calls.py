"""Makes the same calls with boto3 to a bucket of each kind. ../outcomes.ts describes the output.

Arguments: port, access key, secret.
"""

import datetime as dt
import io
import json
import re
import sys

import boto3
import urllib3
from boto3.s3.transfer import TransferConfig
from botocore.config import Config
from botocore.exceptions import ClientError
from botocore.response import StreamingBody

MIB = 1 << 20
LATER = dt.datetime(2099, 1, 2, tzinfo=dt.timezone.utc)
ENDPOINT = f"http://127.0.0.1:{sys.argv[1]}"
http = urllib3.PoolManager(retries=False)


def connect(**options):
    keys = {"aws_access_key_id": sys.argv[2], "aws_secret_access_key": sys.argv[3]}
    config = Config(retries={"total_max_attempts": 1}, **options)
    return boto3.client("s3", "us-east-1", endpoint_url=ENDPOINT, config=config, **keys)


# By default, boto3 signs its URLs with Signature Version 2.
client, version4 = connect(), connect(signature_version="s3v4")


def plain(value):
    return value.read()[:100].decode() if isinstance(value, StreamingBody) else value.isoformat()


def tags(**pairs):
    return {"TagSet": [{"Key": key, "Value": value} for key, value in pairs.items()]}


class Bucket:
    def __init__(self, kind):
        self.kind, self.name = kind, f"boto3-{kind}"

    def attempt(self, name, work):
        method, _, variant = name.partition(":")
        name = f"{method}: {self.kind}{variant and ','}{variant}"
        try:
            value = work()
        except ClientError as error:
            print(json.dumps({"name": name, "error": error.response["Error"]["Code"]}))
            return {}
        if isinstance(value, dict):
            value.pop("ResponseMetadata", None)
        print(json.dumps({"name": name, "value": value}, default=plain))
        return value

    def call(self, name, using=client, **parameters):
        return self.attempt(name, lambda: getattr(using, name.split(":")[0])(Bucket=self.name, **parameters))

    def fetch(self, name, method, url, **options):
        def work():
            answer = http.request(method, url, **options)
            code = re.search(rb"<Code>(\w+)", answer.data)
            if code:
                raise ClientError({"Error": {"Code": code[1].decode()}}, name)
            return answer.status

        self.attempt(name, work)

    def url(self, method, using=version4, **parameters):
        return using.generate_presigned_url(method, {"Bucket": self.name, **parameters})


def versioned(bucket, status="Enabled"):
    bucket.call(f"put_bucket_versioning: {status}", VersioningConfiguration={"Status": status})


def retained(mode):
    rule = {"DefaultRetention": {"Mode": mode, "Days": 1}}
    configuration = {"ObjectLockEnabled": "Enabled", "Rule": rule}
    return lambda bucket: bucket.call("put_object_lock_configuration", ObjectLockConfiguration=configuration)


def encrypted(**default):
    configuration = {"Rules": [{"ApplyServerSideEncryptionByDefault": default}]}
    return lambda bucket: bucket.call("put_bucket_encryption", ServerSideEncryptionConfiguration=configuration)


def expiring(bucket):
    rules = {"Rules": [{"ID": "old", "Status": "Enabled", "Filter": {"Prefix": ""}, "Expiration": {"Days": 30}}]}
    bucket.call("put_bucket_lifecycle_configuration", LifecycleConfiguration=rules)


def public(bucket):
    objects = {"Action": ["s3:GetObject", "s3:PutObject"], "Resource": [f"arn:aws:s3:::{bucket.name}/*"]}
    statement = {"Effect": "Allow", "Principal": {"AWS": ["*"]}, **objects}
    bucket.call("put_bucket_policy", Policy=json.dumps({"Version": "2012-10-17", "Statement": [statement]}))


def tagged(bucket):
    bucket.call("put_bucket_tagging", Tagging=tags(team="a"))


# Each kind of bucket, with the steps that configure it. Kinds that begin with `lock` have Object Lock.
KINDS = {
    "plain": [],
    "versioned": [versioned],
    "suspended": [versioned, lambda bucket: versioned(bucket, "Suspended")],
    "lock": [],
    "lock-governance": [retained("GOVERNANCE")],
    "lock-compliance-public": [retained("COMPLIANCE"), public],
    "sse-s3": [encrypted(SSEAlgorithm="AES256")],
    "sse-kms": [encrypted(SSEAlgorithm="aws:kms", KMSMasterKeyID="test")],
    "lifecycle-tags-public": [expiring, tagged, public],
}
SETTINGS = ["versioning", "encryption", "lifecycle_configuration", "tagging", "policy_status", "location", "cors"]
SETTINGS += ["notification_configuration", "replication", "website", "logging", "request_payment", "acl"]


def configure(bucket, steps):
    bucket.call("create_bucket", ObjectLockEnabledForBucket=bucket.kind.startswith("lock"))
    for step in steps:
        step(bucket)
    bucket.call("head_bucket")
    bucket.call("get_object_lock_configuration")
    for setting in SETTINGS:
        bucket.call(f"get_bucket_{setting}")


def write(bucket):
    """Writes an object in each way."""
    bucket.call("put_object", Key="put", Body=b"hello", ContentType="text/plain", Metadata={"by": "Ann"}, Tagging="a=b")
    bucket.call("put_object: empty", Key="empty")
    bucket.call("put_object: exists", Key="put", Body=b"again", IfNoneMatch="*")
    bucket.call("put_object: held", Key="held", Body=b"held", ObjectLockLegalHoldStatus="ON")
    bucket.call("copy_object", Key="copy", CopySource=f"{bucket.name}/put")
    bucket.fetch("presigned_put", "PUT", bucket.url("put_object", Key="url"), body=b"url")
    bucket.fetch("presigned_put: version 2", "PUT", bucket.url("put_object", client, Key="url2"), body=b"url")
    url = bucket.url("put_object", Key="url-held", ObjectLockLegalHoldStatus="ON")
    bucket.fetch("presigned_put: held", "PUT", url, body=b"url", headers={"x-amz-object-lock-legal-hold": "ON"})
    bucket.fetch("anonymous_put", "PUT", f"{ENDPOINT}/{bucket.name}/anonymous", body=b"anybody")
    for name, using in (("form", version4), ("form2", client)):
        form = using.generate_presigned_post(bucket.name, name)
        bucket.fetch(f"presigned_post: {name}", "POST", form["url"], fields={**form["fields"], "file": ("f", "form")})
    parts = TransferConfig(multipart_threshold=MIB, multipart_chunksize=5 * MIB)
    large = io.BytesIO(b"p" * (5 * MIB + 1))
    bucket.attempt("upload_fileobj", lambda: client.upload_fileobj(large, bucket.name, "parts", Config=parts))

    upload = {"Key": "joined", "UploadId": bucket.call("create_multipart_upload", Key="joined")["UploadId"]}
    bucket.call("upload_part_copy", PartNumber=1, CopySource=f"{bucket.name}/parts", **upload)
    bucket.fetch("presigned_part", "PUT", bucket.url("upload_part", PartNumber=2, **upload), body=b"end")
    listed = [{"PartNumber": one["PartNumber"], "ETag": one["ETag"]} for one in bucket.call("list_parts", **upload)["Parts"]]
    bucket.call("list_multipart_uploads", Prefix="joined")
    bucket.call("complete_multipart_upload", MultipartUpload={"Parts": listed}, **upload)


def read(bucket):
    for key in ("put", "held", "copy", "url", "url-held", "anonymous", "form", "parts", "joined", "missing"):
        bucket.call(f"head_object: {key}", Key=key)
    bucket.call("get_object", Key="put")
    bucket.call("get_object: range", Key="parts", Range="bytes=1-3")
    bucket.call("head_object: part", Key="parts", PartNumber=2)
    bucket.call("get_object: not modified", Key="put", IfModifiedSince=dt.datetime.now(dt.timezone.utc))
    bucket.call("get_object_attributes", Key="put", ObjectAttributes=["ETag", "ObjectSize", "StorageClass"])
    bucket.call("get_object_tagging", Key="copy")
    bucket.fetch("presigned_get", "GET", bucket.url("get_object", Key="put"))
    bucket.fetch("anonymous_get", "GET", f"{ENDPOINT}/{bucket.name}/put")
    bucket.call("list_objects", Prefix="p")
    bucket.call("list_objects_v2", Prefix="p")


def change(bucket):
    bucket.call("put_object_tagging", Key="put", Tagging=tags(c="d"))
    bucket.call("delete_object_tagging", Key="put")
    retention = {"Mode": "GOVERNANCE", "RetainUntilDate": LATER}
    bucket.call("get_object_retention: before", Key="copy")
    bucket.call("put_object_retention", Key="copy", Retention=retention)
    bucket.call("get_object_retention", Key="copy")
    bucket.call("put_object_legal_hold", Key="copy", LegalHold={"Status": "ON"})
    bucket.call("get_object_legal_hold", Key="copy")


def delete(bucket):
    first = client.head_object(Bucket=bucket.name, Key="put").get("VersionId", "null")
    bucket.call("delete_object", Key="put")
    bucket.call("get_object: deleted", Key="put")
    bucket.call("list_object_versions", Prefix="put")
    bucket.call("delete_object: version", Key="put", VersionId=first)
    bucket.call("delete_object: bypass", Key="put", VersionId=first, BypassGovernanceRetention=True)
    bucket.fetch("presigned_delete", "DELETE", bucket.url("delete_object", Key="parts"))
    bucket.call("delete_objects", Delete={"Objects": [{"Key": "joined"}]})
    bucket.call("delete_bucket: not empty")


print(json.dumps({"methods": []}))
for kind, steps in KINDS.items():
    one = Bucket(kind)
    configure(one, steps)
    for calls in (write, read, change, delete):
        calls(one)
