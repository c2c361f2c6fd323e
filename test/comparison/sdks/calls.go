// Calls each public method of minio-go. ../outcomes.ts describes the output. Arguments: port, access key, secret.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"mime/multipart"
	"net/http"
	"net/url"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/cors"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/lifecycle"
	"github.com/minio/minio-go/v7/pkg/notification"
	"github.com/minio/minio-go/v7/pkg/policy"
	"github.com/minio/minio-go/v7/pkg/replication"
	"github.com/minio/minio-go/v7/pkg/sse"
	"github.com/minio/minio-go/v7/pkg/tags"
)

const b, locked = "golang", "golang-locked"

var (
	local  = regexp.MustCompile(`^(Trace|SetS3|Is(On|Off)line|SetAppInfo|CredContext|GetCreds|EndpointURL|UploadLimits|HealthCheck)`)
	ctx    = context.Background()
	client *minio.Client
	out    = json.NewEncoder(os.Stdout)
)

type line = map[string]any

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func report(name string, value any, err error) {
	result := line{"name": name, "value": value}
	if err != nil {
		result = line{"name": name, "error": minio.ToErrorResponse(err).Code}
		if result["error"] == "" {
			result["error"] = err.Error()
		}
	}
	must(0, out.Encode(result))
}

// call reports the results of a method of the client, or of Core with that prefix. Missing arguments are zero.
func call(name string, args ...any) []any {
	receiver := reflect.ValueOf(client)
	methodName, isCore := strings.CutPrefix(strings.Split(name, ":")[0], "Core.")
	if isCore {
		receiver = reflect.ValueOf(minio.Core{Client: client})
	}
	method := receiver.MethodByName(methodName)
	in := []reflect.Value{reflect.ValueOf(ctx)}
	for _, arg := range args {
		value := reflect.ValueOf(arg)
		if !method.Type().IsVariadic() {
			value = value.Convert(method.Type().In(len(in)))
		}
		in = append(in, value)
	}
	for len(in) < method.Type().NumIn() && !method.Type().IsVariadic() {
		in = append(in, reflect.Zero(method.Type().In(len(in))))
	}
	var values []any
	var err error
	for _, result := range method.Call(in) {
		if result.Type() != reflect.TypeFor[error]() {
			values = append(values, result.Interface())
		} else if !result.IsNil() {
			err = result.Interface().(error)
		}
	}
	shown := make([]any, len(values))
	for i := 0; i < len(values) && err == nil; i++ {
		shown[i], err = plain(values[i])
	}
	if len(shown) == 1 {
		report(name, shown[0], err)
	} else {
		report(name, shown, err)
	}
	return values
}

// plain reads streams, channels and iterators to their end.
func plain(value any) (any, error) {
	switch typed := value.(type) {
	case io.Reader:
		data, err := io.ReadAll(typed)
		return string(data[:min(len(data), 99)]), err
	case *tags.Tags:
		return typed.ToMap(), nil
	case http.Header:
		return nil, nil
	}
	items, list := reflect.ValueOf(value), []any{}
	if items.Kind() == reflect.Func && items.Type().CanSeq2() {
		for item, err := range items.Seq2() {
			if !err.IsNil() {
				return nil, err.Interface().(error)
			}
			list = append(list, item.Interface())
		}
		return list, nil
	}
	if items.Kind() != reflect.Chan && items.Kind() != reflect.Func {
		return value, nil
	}
	for item := range items.Seq() {
		if err := item.FieldByName("Err"); !err.IsNil() {
			return nil, err.Interface().(error)
		}
		list = append(list, item.Interface())
	}
	return list, nil
}

func channel[T any](items ...T) <-chan T {
	made := make(chan T, len(items))
	for _, item := range items {
		made <- item
	}
	close(made)
	return made
}

func text(value string) io.Reader { return strings.NewReader(value) }

func fetch(name, method string, address *url.URL, header http.Header, body io.Reader) {
	request := must(http.NewRequest(method, address.String(), body))
	request.Header = header
	response := must(http.DefaultClient.Do(request))
	report(name, []any{response.StatusCode, response.Header.Get("ETag")}, response.Body.Close())
}

func presigned() {
	none, hour := http.Header{}, time.Hour
	fetch("PresignedPutObject", "PUT", must(client.PresignedPutObject(ctx, b, "url", hour)), none, text("u"))
	fetch("PresignedGetObject", "GET", must(client.PresignedGetObject(ctx, b, "url", hour, nil)), none, nil)
	fetch("PresignedHeadObject", "HEAD", must(client.PresignedHeadObject(ctx, b, "url", hour, nil)), none, nil)
	header := http.Header{"X-Amz-Meta-By": {"Ann"}}
	signed := must(client.PresignHeader(ctx, "PUT", b, "url", hour, nil, header))
	fetch("PresignHeader", "PUT", signed, header, text("u"))
	fetch("PresignHeader: other value", "PUT", signed, http.Header{"X-Amz-Meta-By": {"Bob"}}, text("u"))
	fetch("Presign", "DELETE", must(client.Presign(ctx, "DELETE", b, "url", hour, nil)), none, nil)

	post := minio.NewPostPolicy()
	for _, err := range []error{post.SetBucket(b), post.SetKey("posted"), post.SetExpires(time.Now().Add(hour))} {
		must(0, err)
	}
	address, fields, err := client.PresignedPostPolicy(ctx, post)
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	for name, value := range must(fields, err) {
		must(0, form.WriteField(name, value))
	}
	must(must(form.CreateFormFile("file", "posted")).Write([]byte("form")))
	must(0, form.Close())
	fetch("PresignedPostPolicy", "POST", address, http.Header{"Content-Type": {form.FormDataContentType()}}, &body)
}

func objects() {
	call("MakeBucket", b)
	call("MakeBucket: locked", locked, minio.MakeBucketOptions{ObjectLocking: true})
	call("MakeBucket: forced", b, minio.MakeBucketOptions{ForceCreate: true})
	call("BucketExists", b)
	call("GetBucketLocation", b)
	report("ListBuckets", slices.DeleteFunc(must(client.ListBuckets(ctx)), func(one minio.BucketInfo) bool { return one.Name != b }), nil)
	by := map[string]string{"By": "Ann"}
	call("PutObject", b, "a.txt", text("hello"), 5, minio.PutObjectOptions{ContentType: "text/plain", UserMetadata: by, UserTags: by})
	large := strings.Repeat("p", 11<<20)
	call("PutObject: parts", b, "dir/parts", text(large), len(large), minio.PutObjectOptions{PartSize: 5 << 20})
	call("PutObject: unknown size", b, "stream", text(large), -1, minio.PutObjectOptions{PartSize: 5 << 20})
	call("PutObject: checksum", b, "summed", text("sum"), 3, minio.PutObjectOptions{Checksum: minio.ChecksumSHA256})
	call("PutObject: class", b, "reduced", text("r"), 1, minio.PutObjectOptions{StorageClass: "REDUCED_REDUNDANCY"})
	absent := minio.PutObjectOptions{}
	absent.SetMatchETagExcept("*")
	call("PutObject: if absent", b, "a.txt", text("other"), 5, absent)
	for _, key := range []string{"a.txt", "dir/parts", "summed", "reduced", "missing"} {
		call("StatObject: "+key, b, key, minio.StatObjectOptions{Checksum: key == "summed"})
		call("GetObject: "+key, b, key)
	}
	call("GetObjectAttributes", b, "summed")
	call("GetObjectAttributes: parts", b, "dir/parts")
	call("GetObjectACL", b, "a.txt")
	call("FGetObject", b, "a.txt", "file")
	call("FPutObject", b, "file", "file")
	call("PutObject: log", b, "log", text("log"), 3, minio.PutObjectOptions{Checksum: minio.ChecksumCRC32C})
	call("AppendObject", b, "log", text("more"), 4)
	call("RemoveObject: log", b, "log")
	source := minio.CopySrcOptions{Bucket: b, Object: "a.txt"}
	call("CopyObject", minio.CopyDestOptions{Bucket: b, Object: "copy"}, source)
	call("ComposeObject", minio.CopyDestOptions{Bucket: b, Object: "both"}, minio.CopySrcOptions{Bucket: b, Object: "dir/parts"}, source)
	ball := minio.SnowballObject{Key: "snow/ball", Size: 4, Content: text("cold")}
	call("PutObjectsSnowball", b, minio.SnowballOptions{InMemory: true, Compress: true}, channel(ball))
	presigned()
	call("ListObjects", b)
	call("ListObjects: version 1", b, minio.ListObjectsOptions{UseV1: true, Recursive: true, MaxKeys: 2})
	call("ListObjectsIter", b, minio.ListObjectsOptions{Prefix: "a.", WithMetadata: true, WithVersions: true})
	call("ListUnsorted", b, minio.ListObjectsOptions{Prefix: "a."})
	call("PutObjectFanOut", b, text("fan"), minio.PutObjectFanOutRequest{Entries: []minio.PutObjectFanOutEntry{{Key: "fan/1"}, {Key: "fan/2"}}})
	call("ListObjects: fan-out", b, minio.ListObjectsOptions{StartAfter: "e", Prefix: "f", Recursive: true})
	call("PutObjectTagging", b, "a.txt", must(tags.NewTags(map[string]string{"a": "b"}, true)))
	call("GetObjectTagging", b, "a.txt")
	call("RemoveObjectTagging", b, "a.txt")
	days := 1
	call("RestoreObject", b, "a.txt", "", minio.RestoreRequest{Days: &days})
	call("SelectObjectContent", b, "a.txt", minio.SelectObjectOptions{
		Expression:          "select * from S3Object",
		ExpressionType:      minio.QueryExpressionTypeSQL,
		InputSerialization:  minio.SelectObjectInputSerialization{CSV: &minio.CSVInputOptions{}},
		OutputSerialization: minio.SelectObjectOutputSerialization{CSV: &minio.CSVOutputOptions{}},
	})
	call("RemoveObject", b, "copy")
	call("RemoveObjects", b, channel(minio.ObjectInfo{Key: "both"}))
	call("RemoveObjectsWithResult", b, channel(minio.ObjectInfo{Key: "stream"}, minio.ObjectInfo{Key: "missing"}))
	call("RemoveObjectsWithIter", b, slices.Values([]minio.ObjectInfo{{Key: "reduced"}}))
}

func uploads() {
	core := minio.Core{Client: client}
	begin := func(key string) string { return must(core.NewMultipartUpload(ctx, b, key, minio.PutObjectOptions{})) }
	id := begin("upload")
	report("Core.NewMultipartUpload", id != "", nil)
	call("Core.PutObjectPart", b, "upload", id, 1, text("part"), 4)
	part := call("Core.CopyObjectPart", b, "a.txt", b, "upload", id, 2, 1, 3)[0].(minio.CompletePart)
	call("Core.ListObjectParts", b, "upload", id, 0, 1)
	call("Core.ListMultipartUploads", b, "upload", "", "", "", 10)
	call("ListIncompleteUploads", b, "upload", true)
	call("Core.CompleteMultipartUpload", b, "upload", id, []minio.CompletePart{part})
	call("Core.AbortMultipartUpload", b, "aborted", begin("aborted"))
	call("Core.AbortMultipartUpload: completed", b, "upload", id)
	begin("removed")
	call("RemoveIncompleteUpload", b, "removed")
	call("Core.PutObject", b, "core", text("core"), 4)
	call("Core.PutObject: wrong MD5", b, "core", text("core"), 4, "1B2M2Y8AsgTpgAmY7PhCfg==")
	call("Core.GetObject", b, "core")
	call("Core.CopyObject", b, "core", b, "core-copy")
	result, err := core.ListObjects(b, "cor", "", "", 1)
	report("Core.ListObjects", []any{result.Contents, result.IsTruncated}, err)
	second, err := core.ListObjectsV2(b, "cor", "", "", "", 1)
	report("Core.ListObjectsV2", []any{second.Contents, second.IsTruncated}, err)
}

func configuration(kind, remove string, value any) {
	call("GetBucket"+kind+": unset", b)
	call("SetBucket"+kind, b, value)
	call("GetBucket"+kind, b)
	if remove != "" {
		call(remove, b)
	}
}

func configurations() {
	document := `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":["*"]},"Action":["s3:GetObject"],"Resource":["arn:aws:s3:::golang/*"]}]}`
	configuration("Policy", "", document)
	call("Core.PutBucketPolicy", b, document)
	call("SetCannedBucketPolicy", b, policy.BucketPolicyReadOnly)
	call("SetBucketPolicy: empty", b, "")
	configuration("Tagging", "RemoveBucketTagging", must(tags.NewTags(map[string]string{"a": "b"}, false)))
	configuration("Encryption", "RemoveBucketEncryption", sse.NewConfigurationSSES3())
	configuration("Notification", "RemoveAllBucketNotification", notification.Configuration{})
	configuration("Cors", "", cors.NewConfig([]cors.Rule{{AllowedMethod: []string{"GET"}, AllowedOrigin: []string{"*"}}}))
	configuration("Lifecycle", "", &lifecycle.Configuration{Rules: []lifecycle.Rule{{ID: "old", Status: "Enabled", Expiration: lifecycle.Expiration{Days: 3}}}})
	call("GetBucketLifecycleWithInfo", b)
	call("SetBucketLifecycle: all versions", b, &lifecycle.Configuration{Rules: []lifecycle.Rule{{ID: "all", Status: "Enabled", Expiration: lifecycle.Expiration{Days: 3, DeleteAll: true}}}})
	call("SetBucketLifecycle: markers", b, &lifecycle.Configuration{Rules: []lifecycle.Rule{{ID: "markers", Status: "Enabled", DelMarkerExpiration: lifecycle.DelMarkerExpiration{Days: 3}}}})
	rule := replication.Rule{ID: "all", Status: "Enabled", Destination: replication.Destination{Bucket: "arn:aws:s3:::elsewhere"}}
	configuration("Replication", "RemoveBucketReplication", replication.Config{Rules: []replication.Rule{rule}})
	configuration("Versioning", "SuspendVersioning", minio.BucketVersioningConfiguration{Status: "Enabled"})
	call("EnableVersioning", b)
}

// extensions calls what only MinIO's replication, its paid edition or AWS's directory buckets have.
func extensions() {
	for _, name := range []string{"CheckBucketReplication", "GetBucketReplicationMetrics", "GetBucketReplicationMetricsV2", "GetBucketReplicationResyncStatus", "ResetBucketReplication", "ResetBucketReplicationOnTarget", "CancelBucketReplicationResync", "GetBucketQOS", "GetBucketQOSMetrics", "ListBucketInventoryConfigurations", "ListBucketInventoryConfigurationsIterator"} {
		call(name, b)
	}
	call("SetBucketQOS", b, &minio.QOSConfig{Version: "v1"})
	report("PutBucketInventoryConfiguration", nil, client.PutBucketInventoryConfiguration(ctx, b, "list", "apiVersion: v1"))
	for _, name := range []string{"GenerateInventoryConfigYAML", "GetBucketInventoryConfiguration", "GetBucketInventoryJobStatus", "DeleteBucketInventoryConfiguration"} {
		call(name, b, "list")
	}
	call("CreateSession", b, minio.SessionReadOnly)
	call("ListDirectoryBuckets")
	call("PromptObject", b, "a.txt", "What is it?")
	call("UpdateObjectEncryption", b, "core", minio.UpdateObjectEncryptionOptions{KMSKeyArn: "arn:aws:kms:key"})
	call("PutObjectAnnotation", b, "file", "note", strings.NewReader("note"))
	call("GetObjectAnnotation", b, "file", "note")
	call("ListObjectAnnotations", b, "file")
	call("RemoveObjectAnnotation", b, "file", "note")
}

func listen(name string, events <-chan notification.Info) {
	for {
		select {
		case info := <-events:
			if info.Err != nil {
				report(name, nil, info.Err)
			} else {
				report(name, []string{info.Records[0].EventName, info.Records[0].S3.Object.Key}, nil)
			}
			return
		case <-time.After(200 * time.Millisecond):
			must(client.PutObject(ctx, locked, "heard-by-go", text("a"), 1, minio.PutObjectOptions{}))
		}
	}
}

func locks() {
	mode, validity, unit, on := minio.Governance, uint(1), minio.Days, minio.LegalHoldEnabled
	later := time.Date(2099, 1, 2, 0, 0, 0, 0, time.UTC)
	call("SetObjectLockConfig", locked, &mode, &validity, &unit)
	call("GetObjectLockConfig", locked)
	call("PutObject: locked", locked, "kept", text("kept"), 4)
	call("SetBucketObjectLockConfig", locked)
	call("GetBucketObjectLockConfig", locked)
	call("PutObjectRetention", locked, "kept", minio.PutObjectRetentionOptions{Mode: &mode, RetainUntilDate: &later})
	call("GetObjectRetention", locked, "kept")
	call("PutObjectLegalHold", locked, "kept", minio.PutObjectLegalHoldOptions{Status: &on})
	call("GetObjectLegalHold", locked, "kept")
	created := []string{"s3:ObjectCreated:*"}
	listen("ListenBucketNotification", client.ListenBucketNotification(ctx, locked, "heard-by-go", "", created))
	listen("ListenNotification", client.ListenNotification(ctx, "heard-by-go", "", created))
	call("RemoveBucket", b)
	call("RemoveBucketWithOptions: locked", locked, minio.RemoveBucketOptions{ForceDelete: true})
	call("RemoveBucketWithOptions", b, minio.RemoveBucketOptions{ForceDelete: true})
}

func main() {
	keys := credentials.NewStaticV4(os.Args[2], os.Args[3], "")
	client = must(minio.New("127.0.0.1:"+os.Args[1], &minio.Options{Creds: keys, TrailingHeaders: true, MaxRetries: 1}))
	var methods []string
	all := reflect.TypeFor[minio.Core]()
	for i := range all.NumMethod() {
		name := all.Method(i).Name
		if _, isOfClient := reflect.TypeOf(client).MethodByName(name); !isOfClient {
			methods = append(methods, "Core."+name)
		} else if !local.MatchString(name) {
			methods = append(methods, name)
		}
	}
	must(0, out.Encode(line{"methods": methods}))
	objects()
	uploads()
	configurations()
	extensions()
	locks()
}
