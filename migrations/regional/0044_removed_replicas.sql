-- Versions that MinIO's replication has removed in the last day, so that a late request does not bring one back.
--   version_id   all zeros for the `null` version
CREATE TABLE removed_replicas (
  bucket_id  int8 NOT NULL,
  removed_ms int8 NOT NULL,
  version_id uuid NOT NULL,
  key        text COLLATE "C" NOT NULL,
  PRIMARY KEY (bucket_id, version_id, key)
);
CREATE INDEX removed_replicas_by_age ON removed_replicas (removed_ms);
