"""Calls each public method of minio-py. ../outcomes.ts describes the output. Arguments: port, access key, secret."""

import dataclasses
import datetime as dt
import inspect
import io
import json
import sys
import threading

import urllib3
from minio import Minio, select, sseconfig
from minio import commonconfig as common
from minio import lifecycleconfig as life
from minio import notificationconfig as events
from minio import replicationconfig as replication
from minio.datatypes import PostPolicy
from minio.deleteobjects import DeleteObject
from minio.error import S3Error
from minio.objectlockconfig import ObjectLockConfig
from minio.retention import Retention
from minio.sse import SseS3
from minio.versioningconfig import VersioningConfig

LOCAL = ("_endpoint", "set_app_info", "trace_on", "trace_off")
B, LOCKED, MIB = "python", "python-locked", 1 << 20
LATER = dt.datetime(2099, 1, 2, tzinfo=dt.timezone.utc)
client = Minio(f"127.0.0.1:{sys.argv[1]}", sys.argv[2], sys.argv[3], secure=False)
http = urllib3.PoolManager()


def plain(value):
    if isinstance(value, urllib3.HTTPResponse):
        return {"status": value.status, "text": value.data[:100].decode(), "type": value.headers.get("content-type")}
    if isinstance(value, urllib3.HTTPHeaderDict):
        return {name.lower(): one for name, one in value.items() if name.lower().startswith("x-amz-meta")}
    if isinstance(value, dt.datetime):
        return value.isoformat()
    if inspect.isgenerator(value):
        return list(value)
    if dataclasses.is_dataclass(value):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    return vars(value)


def attempt(name, work):
    try:
        value = work()
        print(json.dumps({"name": name, "value": value}, default=plain))
        return value
    except S3Error as error:
        print(json.dumps({"name": name, "error": error.code}))
        return None


def call(name, *args, **options):
    return attempt(name, lambda: getattr(client, name.split(":")[0])(*args, **options))


def put(name, key, data, bucket=B, **options):
    return call(f"put_object: {name}", bucket, key, io.BytesIO(data), len(data), **options)


def tags(**pairs):
    made = common.Tags()
    made.update(pairs)
    return made


def post():
    policy = PostPolicy(B, dt.datetime.now(dt.timezone.utc) + dt.timedelta(hours=1))
    policy.add_equals_condition("key", "posted")
    fields = {**client.presigned_post_policy(policy), "key": "posted", "file": ("posted", "form")}
    return http.request("POST", f"http://127.0.0.1:{sys.argv[1]}/{B}", fields=fields).status


def listen():
    heard = threading.Event()

    def write():
        while not heard.wait(0.2):
            client.put_object(LOCKED, "heard", io.BytesIO(b"a"), 1)

    writer = threading.Thread(target=write)
    writer.start()
    try:
        with client.listen_bucket_notification(LOCKED, events=("s3:ObjectCreated:*",)) as stream:
            record = next(stream)["Records"][0]
        return [record["eventName"], record["s3"]["bucket"]["name"], record["s3"]["object"]]
    finally:
        heard.set()
        writer.join()


def query():
    request = select.SelectRequest(
        "select * from S3Object", select.CSVInputSerialization(), select.CSVOutputSerialization()
    )
    with client.select_object_content(B, "a.txt", request) as result:
        return b"".join(result.stream()).decode()


def objects():
    call("make_bucket", B)
    call("make_bucket: twice", B)
    call("make_bucket: locked", LOCKED, object_lock=True)
    call("bucket_exists", B)
    call("bucket_exists: missing", "missing")
    attempt("list_buckets", lambda: [one for one in client.list_buckets() if one.name.startswith(B)])
    etag = put("small", "a.txt", b"hello", content_type="text/plain", metadata={"By": "Ann"}, tags=tags(k="v")).etag
    put("empty", "dir/empty", b"")
    put("odd name", "dir/ü +&%?#.txt", b"odd")
    put("parts", "parts", b"p" * 11 * MIB, part_size=5 * MIB)
    put("encrypted", "dir/secret", b"secret", sse=SseS3())
    put("no bucket", "a", b"a", bucket="missing")
    put("retention without a lock", "kept", b"a", retention=Retention("GOVERNANCE", LATER))
    call("put_object: unknown size", B, "stream", io.BytesIO(b"s" * 6 * MIB), -1, part_size=5 * MIB)
    for key in ("a.txt", "parts", "dir/secret", "dir/ü +&%?#.txt", "missing"):
        call(f"stat_object: {key}", B, key)
        call(f"get_object: {key}", B, key)
    call("get_object: range", B, "a.txt", 1, 3)
    call("get_object: beyond the end", B, "a.txt", 9, 3)
    call("get_object: other ETag", B, "a.txt", request_headers={"If-Match": "0" * 32})
    call("fget_object", B, "a.txt", "file")
    call("fput_object", B, "file", "file")
    call("copy_object", B, "copy", common.CopySource(B, "a.txt", match_etag=etag))
    call("stat_object: copy", B, "copy")
    call("copy_object: other ETag", B, "copy", common.CopySource(B, "a.txt", not_match_etag=etag))
    call("copy_object: onto itself", B, "copy", common.CopySource(B, "copy"))
    call("copy_object: replace", B, "copy", common.CopySource(B, "copy"), None, {"A": "b"}, metadata_directive="REPLACE")
    call("stat_object: replaced", B, "copy")
    call("compose_object", B, "both", [common.ComposeSource(B, "parts"), common.ComposeSource(B, "a.txt")])
    call("stat_object: both", B, "both")
    ball = common.SnowballObject("snow/ball", data=io.BytesIO(b"cold"), length=4)
    attempt("upload_snowball_objects", lambda: client.upload_snowball_objects(B, [ball]).bucket_name)
    attempt("presigned_put_object", lambda: http.request("PUT", client.presigned_put_object(B, "url"), body=b"u").status)
    named = {"response-content-type": "text/csv"}
    attempt("presigned_get_object", lambda: http.request("GET", client.presigned_get_object(B, "url", dt.timedelta(1), named)))
    attempt("get_presigned_url", lambda: http.request("DELETE", client.get_presigned_url("DELETE", B, "url")).status)
    attempt("presigned_post_policy", post)
    call("list_objects", B)
    call("list_objects: recursive", B, recursive=True, start_after="copy")
    call("list_objects: version 1", B, "dir/", use_api_v1=True)
    call("list_objects: metadata", B, "a.", include_user_meta=True)
    call("list_objects: no bucket", "missing")
    for step, args in (("get", ()), ("set", (tags(a="b c", d=""),)), ("get", ()), ("delete", ()), ("get", ())):
        call(f"{step}_object_tags", B, "a.txt", *args)
    call("set_object_tags: missing", B, "missing", tags(a="b"))
    attempt("select_object_content", query)
    call("prompt_object", B, "a.txt", "What is it?")
    call("append_object", B, "file", io.BytesIO(b"more"), 4)
    call("get_object: appended", B, "file")
    call("remove_object", B, "copy")
    call("remove_object: missing", B, "copy")
    call("remove_bucket: not empty", B)


def configuration(kind, value):
    call(f"get_bucket_{kind}: unset", B)
    call(f"set_bucket_{kind}", B, value)
    attempt(f"get_bucket_{kind}", lambda: read_back(getattr(client, f"get_bucket_{kind}")(B)))
    call(f"delete_bucket_{kind}", B)
    call(f"get_bucket_{kind}: deleted", B)


def read_back(value):
    return json.loads(value) if isinstance(value, str) else value


def configurations():
    read = {"Effect": "Allow", "Principal": {"AWS": ["*"]}, "Action": ["s3:GetObject"], "Resource": [f"arn:aws:s3:::{B}/*"]}
    configuration("policy", json.dumps({"Version": "2012-10-17", "Statement": [read]}))
    call("set_bucket_policy: malformed", B, "{}")
    configuration("tags", tags(team="a"))
    configuration("encryption", sseconfig.SSEConfig(sseconfig.Rule.new_sse_s3_rule()))
    rule = life.Rule("Enabled", common.Filter(prefix="logs/"), "old", expiration=life.Expiration(days=30))
    configuration("lifecycle", life.LifecycleConfig([rule]))
    queue = events.QueueConfig(queue="arn:minio:sqs::1:webhook", events=["s3:ObjectCreated:*"])
    configuration("notification", events.NotificationConfig(queue_config_list=[queue]))
    rule = replication.Rule(destination=replication.Destination("arn:aws:s3:::elsewhere"), status="Enabled", prefix="")
    configuration("replication", replication.ReplicationConfig("role", [rule]))


def versions():
    call("get_bucket_versioning: unset", B)
    call("set_bucket_versioning", B, VersioningConfig("Enabled"))
    call("get_bucket_versioning", B)
    put("version", "a.txt", b"second")
    call("remove_object: marker", B, "a.txt")
    call("list_objects: versions", B, "a.", include_version=True)
    call("stat_object: marker", B, "a.txt")
    call("get_object: null version", B, "a.txt", version_id="null")
    call("set_bucket_versioning: excluded", B, VersioningConfig("Enabled", excluded_prefixes=["tmp/"]))
    call("get_bucket_versioning: excluded", B)
    call("set_bucket_versioning: locked", LOCKED, VersioningConfig("Suspended"))
    call("get_object_lock_config: no lock", B)
    call("set_object_lock_config", LOCKED, ObjectLockConfig("GOVERNANCE", 2, "Days"))
    call("get_object_lock_config", LOCKED)
    call("delete_object_lock_config", LOCKED)
    call("get_object_lock_config: deleted", LOCKED)
    version = put("locked", "kept", b"kept", bucket=LOCKED).version_id
    call("get_object_retention: unset", LOCKED, "kept")
    call("is_object_legal_hold_enabled: unset", LOCKED, "kept")
    for step in ("enable", "disable"):
        call(f"{step}_object_legal_hold", LOCKED, "kept")
        call(f"is_object_legal_hold_enabled: {step}", LOCKED, "kept")
    call("set_object_retention", LOCKED, "kept", Retention("GOVERNANCE", LATER))
    call("get_object_retention", LOCKED, "kept")
    call("set_object_retention: shorter", LOCKED, "kept", Retention("GOVERNANCE", LATER - dt.timedelta(9)))
    call("remove_object: retained", LOCKED, "kept", version)
    attempt("remove_objects: retained", lambda: [e.code for e in client.remove_objects(LOCKED, [DeleteObject("kept", version)])])
    call("remove_objects: bypass", LOCKED, [DeleteObject("kept", version)], True)
    attempt("listen_bucket_notification", listen)
    left = [DeleteObject(one.object_name, one.version_id) for one in client.list_objects(B, None, True, include_version=True)]
    call("remove_objects", B, left)
    call("remove_bucket", B)
    call("remove_bucket: missing", B)


public = [name for name, _ in inspect.getmembers(Minio, inspect.isfunction) if not name.startswith("_")]
print(json.dumps({"methods": [name for name in public if not name.endswith(LOCAL)]}))
objects()
configurations()
versions()
