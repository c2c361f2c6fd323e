import com.fasterxml.jackson.annotation.JsonAutoDetect.Visibility;
import com.fasterxml.jackson.annotation.PropertyAccessor;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.SerializationFeature;
import com.fasterxml.jackson.databind.module.SimpleModule;
import com.fasterxml.jackson.databind.ser.std.ToStringSerializer;
import io.minio.*;
import io.minio.errors.ErrorResponseException;
import io.minio.http.Method;
import io.minio.messages.*;
import java.io.ByteArrayInputStream;
import java.lang.reflect.InvocationTargetException;
import java.time.ZonedDateTime;
import java.util.*;
import java.util.concurrent.Callable;
import okhttp3.*;

/** Calls each public method of minio-java. ../outcomes.ts describes the output. Arguments: port, access key, secret. */
public class Calls {
  static final String B = "java", LOCKED = "java-locked";
  static final String LOCAL = ".*Endpoint|trace.*|setTimeout|ignoreCertCheck|setAppInfo|setAwsS3Prefix|close|builder";
  static final ObjectMapper JSON =
      new ObjectMapper()
          .setVisibility(PropertyAccessor.ALL, Visibility.NONE)
          .setVisibility(PropertyAccessor.FIELD, Visibility.ANY)
          .disable(SerializationFeature.FAIL_ON_EMPTY_BEANS)
          .registerModule(new SimpleModule().addSerializer(ZonedDateTime.class, ToStringSerializer.instance));
  static MinioClient client;
  static String endpoint;

  public static void main(String[] args) throws Exception {
    endpoint = "http://127.0.0.1:" + args[0];
    client = MinioClient.builder().endpoint(endpoint).credentials(args[1], args[2]).build();
    var methods = Arrays.stream(MinioClient.class.getDeclaredMethods()).filter(one -> (one.getModifiers() & 1) != 0);
    print(Map.of("methods", methods.map(one -> one.getName()).filter(name -> !name.matches(LOCAL)).toArray()));
    objects();
    configurations();
    locks();
    System.exit(0);
  }

  static void print(Object line) throws Exception {
    System.out.println(JSON.writeValueAsString(line));
  }

  static void attempt(String name, Callable<Object> work) throws Exception {
    try {
      print(Map.of("name", name, "value", plain(work.call())));
    } catch (ErrorResponseException error) {
      print(Map.of("name", name, "error", error.errorResponse().code()));
    }
  }

  static Object plain(Object value) throws Exception {
    if (value instanceof GetObjectResponse body) return new String(body.readAllBytes());
    if (value instanceof Result<?> result) return result.get();
    if (!(value instanceof Iterable<?> items)) return value == null ? "" : value;
    List<Object> list = new ArrayList<>();
    for (Object item : items) list.add(plain(item));
    return list;
  }

  /** Calls the method that takes these arguments. */
  static void call(String variant, BaseArgs.Builder<?, ?> builder) throws Exception {
    BaseArgs args = builder.build();
    var method =
        Arrays.stream(MinioClient.class.getMethods())
            .filter(one -> Arrays.equals(one.getParameterTypes(), new Class<?>[] {args.getClass()}))
            .findAny()
            .orElseThrow();
    attempt(
        method.getName() + (variant.isEmpty() ? "" : ": " + variant),
        () -> {
          try {
            return method.invoke(client, args);
          } catch (InvocationTargetException error) {
            throw (Exception) error.getCause();
          }
        });
  }

  static void call(BaseArgs.Builder<?, ?> builder) throws Exception {
    call("", builder);
  }

  static PutObjectArgs.Builder put(String bucket, String key, int size) {
    byte[] body = "x".repeat(size).getBytes();
    return PutObjectArgs.builder().bucket(bucket).object(key).stream(new ByteArrayInputStream(body), size, 5 << 20);
  }

  static int status(Request.Builder request) throws Exception {
    try (Response response = new OkHttpClient().newCall(request.build()).execute()) {
      return response.code();
    }
  }

  static Object post() throws Exception {
    PostPolicy policy = new PostPolicy(B, ZonedDateTime.now().plusHours(1));
    policy.addEqualsCondition("key", "posted");
    var form = new MultipartBody.Builder().setType(MultipartBody.FORM).addFormDataPart("key", "posted");
    client.getPresignedPostFormData(policy).forEach(form::addFormDataPart);
    form.addFormDataPart("file", "posted", RequestBody.create(new byte[3]));
    return status(new Request.Builder().url(endpoint + "/" + B).post(form.build()));
  }

  static Object listen() throws Exception {
    var args = ListenBucketNotificationArgs.builder().bucket(LOCKED).events(new String[] {"s3:ObjectCreated:*"});
    try (var events = client.listenBucketNotification(args.prefix("").suffix("").build())) {
      client.putObject(put(LOCKED, "heard", 1).build());
      while (events.hasNext())
        for (Event event : events.next().get().events()) return List.of(event.eventType(), event.objectName());
      return null;
    }
  }

  static void objects() throws Exception {
    call(MakeBucketArgs.builder().bucket(B));
    call("locked", MakeBucketArgs.builder().bucket(LOCKED).objectLock(true));
    call(BucketExistsArgs.builder().bucket(B));
    attempt("listBuckets", () -> client.listBuckets().stream().filter(one -> one.name().equals(B)).toList());
    call(put(B, "a.txt", 5).contentType("text/plain").userMetadata(Map.of("by", "Ann")).tags(Map.of("k", "v")));
    call("parts", put(B, "dir/parts", 11 << 20));
    for (String key : List.of("a.txt", "dir/parts", "missing")) call(key, StatObjectArgs.builder().bucket(B).object(key));
    call(GetObjectArgs.builder().bucket(B).object("a.txt").offset(1L).length(3L));
    call(DownloadObjectArgs.builder().bucket(B).object("a.txt").filename("file"));
    call(UploadObjectArgs.builder().bucket(B).object("file").filename("file"));
    call(CopyObjectArgs.builder().bucket(B).object("copy").source(CopySource.builder().bucket(B).object("a.txt").build()));
    ComposeSource parts = ComposeSource.builder().bucket(B).object("dir/parts").build();
    call(ComposeObjectArgs.builder().bucket(B).object("both").sources(List.of(parts, parts)));
    var ball = new SnowballObject("snow/ball", new ByteArrayInputStream(new byte[4]), 4, null);
    var archive = UploadSnowballObjectsArgs.builder().bucket(B).objects(List.of(ball)).compression(true).build();
    attempt("uploadSnowballObjects", () -> client.uploadSnowballObjects(archive).bucket());
    var url = GetPresignedObjectUrlArgs.builder().method(Method.GET).bucket(B).object("a.txt").build();
    attempt("getPresignedObjectUrl", () -> status(new Request.Builder().url(client.getPresignedObjectUrl(url))));
    attempt("getPresignedPostFormData", Calls::post);
    call(ListObjectsArgs.builder().bucket(B));
    call("version 1", ListObjectsArgs.builder().bucket(B).useApiVersion1(true).recursive(true).maxKeys(2));
    call("versions", ListObjectsArgs.builder().bucket(B).includeVersions(true).prefix("a."));
    call("metadata", ListObjectsArgs.builder().bucket(B).includeUserMetadata(true).prefix("a."));
    call(SetObjectTagsArgs.builder().bucket(B).object("a.txt").tags(Map.of("a", "b")));
    call(GetObjectTagsArgs.builder().bucket(B).object("a.txt"));
    call(DeleteObjectTagsArgs.builder().bucket(B).object("a.txt"));
    call(RestoreObjectArgs.builder().bucket(B).object("a.txt").request(new RestoreRequest(1, null, null, null, null, null)));
    var select =
        SelectObjectContentArgs.builder()
            .bucket(B)
            .object("a.txt")
            .requestProgress(false)
            .sqlExpression("select * from S3Object")
            .inputSerialization(new InputSerialization(null, false, null, null, null, null, null, null))
            .outputSerialization(new OutputSerialization(null, null, null, QuoteFields.ASNEEDED, null));
    attempt("selectObjectContent", () -> new String(client.selectObjectContent(select.build()).readAllBytes()));
    call(RemoveObjectArgs.builder().bucket(B).object("copy"));
    call(RemoveObjectsArgs.builder().bucket(B).objects(List.of(new DeleteObject("both"), new DeleteObject("missing"))));
    call(RemoveBucketArgs.builder().bucket(B));
  }

  static void configuration(BucketArgs.Builder<?, ?> set, BucketArgs.Builder<?, ?> get, BucketArgs.Builder<?, ?> delete)
      throws Exception {
    call("unset", get.bucket(B));
    call(set.bucket(B));
    call(get);
    if (delete != null) call(delete.bucket(B));
  }

  static void configurations() throws Exception {
    String policy =
        "{\"Version\":\"2012-10-17\",\"Statement\":[{\"Effect\":\"Allow\",\"Principal\":{\"AWS\":[\"*\"]},"
            + "\"Action\":[\"s3:GetObject\"],\"Resource\":[\"arn:aws:s3:::java/*\"]}]}";
    configuration(SetBucketPolicyArgs.builder().config(policy), GetBucketPolicyArgs.builder(), DeleteBucketPolicyArgs.builder());
    configuration(SetBucketTagsArgs.builder().tags(Map.of("a", "b")), GetBucketTagsArgs.builder(), DeleteBucketTagsArgs.builder());
    configuration(
        SetBucketEncryptionArgs.builder().config(SseConfiguration.newConfigWithSseS3Rule()),
        GetBucketEncryptionArgs.builder(),
        DeleteBucketEncryptionArgs.builder());
    var expiration = new Expiration((ZonedDateTime) null, 30, null);
    var rule = new LifecycleRule(Status.ENABLED, null, expiration, new RuleFilter("logs/"), "old", null, null, null);
    configuration(
        SetBucketLifecycleArgs.builder().config(new LifecycleConfiguration(List.of(rule))),
        GetBucketLifecycleArgs.builder(),
        DeleteBucketLifecycleArgs.builder());
    configuration(
        SetBucketNotificationArgs.builder().config(new NotificationConfiguration()),
        GetBucketNotificationArgs.builder(),
        DeleteBucketNotificationArgs.builder());
    var elsewhere = new ReplicationDestination(null, null, "arn:aws:s3:::elsewhere", null, null, null, null);
    var copy = new ReplicationRule(null, elsewhere, null, null, "all", "", null, null, Status.ENABLED);
    configuration(
        SetBucketReplicationArgs.builder().config(new ReplicationConfiguration("role", List.of(copy))),
        GetBucketReplicationArgs.builder(),
        DeleteBucketReplicationArgs.builder());
    var enabled = new VersioningConfiguration(VersioningConfiguration.Status.ENABLED, null);
    configuration(SetBucketVersioningArgs.builder().config(enabled), GetBucketVersioningArgs.builder(), null);
  }

  static void locks() throws Exception {
    var lock = new ObjectLockConfiguration(RetentionMode.GOVERNANCE, new RetentionDurationDays(1));
    call(SetObjectLockConfigurationArgs.builder().bucket(LOCKED).config(lock));
    call(GetObjectLockConfigurationArgs.builder().bucket(LOCKED));
    call(DeleteObjectLockConfigurationArgs.builder().bucket(LOCKED));
    call("locked", put(LOCKED, "kept", 4));
    call("unset", GetObjectRetentionArgs.builder().bucket(LOCKED).object("kept"));
    call("unset", IsObjectLegalHoldEnabledArgs.builder().bucket(LOCKED).object("kept"));
    call(EnableObjectLegalHoldArgs.builder().bucket(LOCKED).object("kept"));
    call(IsObjectLegalHoldEnabledArgs.builder().bucket(LOCKED).object("kept"));
    var retention = new Retention(RetentionMode.GOVERNANCE, ZonedDateTime.parse("2099-01-02T00:00:00Z"));
    call(SetObjectRetentionArgs.builder().bucket(LOCKED).object("kept").config(retention));
    call(GetObjectRetentionArgs.builder().bucket(LOCKED).object("kept"));
    call("locked", StatObjectArgs.builder().bucket(LOCKED).object("kept"));
    call(DisableObjectLegalHoldArgs.builder().bucket(LOCKED).object("kept"));
    attempt("listenBucketNotification", Calls::listen);
  }
}
