-- The steps of commit-batch.sql for copies that share the blob or the manifest of their source (rule
-- `live-references`).
--
-- Every writer locks keys before blobs, so a copy locks its source only after its row is written. That is too late to
-- refuse a single row. So the sources are checked twice: first without a lock, and then under the lock. If a source has
-- gone between the two, the whole batch fails. It is sent again, and the first check then refuses that row.

-- name: judge_sources
-- For each row: the present placement group of its blob, and the outcome if the row must be refused. A manifest that
-- has another size has grown since the source was read (../../objects/appends.ts). A blob whose group has another
-- storage class was moved by a transition since then, and belongs to the source alone (rule `own-class`).
SELECT s.ord, s.bucket_id, s.key, s.content_id, s.pg_id AS hint, b.pg_id, CASE
  WHEN s.body = {{BODY_BLOB}} AND coalesce(b.refs, 0) = 0 THEN {{OUTCOME.CHANGED}}
  WHEN s.body = {{BODY_BLOB}} AND b.pg_id <> s.pg_id AND (
    SELECT present.storage_class <> coalesce(earlier.storage_class, '')
    FROM placement_groups AS present, placement_groups AS earlier WHERE present.id = b.pg_id AND earlier.id = s.pg_id
  ) THEN {{OUTCOME.CHANGED}}
  WHEN s.body = {{BODY_BLOB}} AND (
    SELECT true FROM condemned AS c WHERE c.bucket_id = s.bucket_id AND c.blob_id = s.content_id AND c.pg_id = b.pg_id
  ) THEN {{OUTCOME.CONDEMNED}}
  WHEN s.body = {{BODY_PARTS}} AND (
    SELECT m.refs > 0 AND m.size = s.size FROM manifests AS m
    WHERE m.bucket_id = s.bucket_id AND m.upload_id = s.content_id
  ) IS NOT TRUE THEN {{OUTCOME.CHANGED}}
END AS code
FROM unnest(stage) AS s LEFT JOIN LATERAL (
  SELECT pg_id, refs FROM blobs WHERE bucket_id = s.bucket_id AND blob_id = s.content_id LIMIT 1
) AS b ON true

-- name: refuse_lost_sources
refused := ARRAY(
  WITH judged AS MATERIALIZED ({{judge_sources}})
  SELECT ROW(ord, code, NULL)::pg_temp.outcome FROM judged WHERE code IS NOT NULL
);
{{take_out_refused}}

-- name: add_references
-- Lock all blobs and then all manifests that the batch changes, in the order of their ids.
PERFORM CASE body
  WHEN {{BODY_BLOB}} THEN (SELECT refs FROM blobs WHERE bucket_id = c.bucket_id AND blob_id = c.content_id FOR UPDATE)
  WHEN {{BODY_PARTS}} THEN (
    SELECT refs FROM manifests WHERE bucket_id = c.bucket_id AND upload_id = c.content_id FOR UPDATE
  )
END
FROM (
  SELECT body, bucket_id, content_id FROM unnest(stage) UNION SELECT body, bucket_id, content_id FROM unnest(all_lost)
  ORDER BY body, bucket_id, content_id OFFSET 0
) AS c;
WITH judged AS MATERIALIZED ({{judge_sources}}),
counted AS MATERIALIZED (SELECT body, bucket_id, content_id, count(*)::int4 AS n FROM unnest(stage) GROUP BY 1, 2, 3),
of_blobs AS (
  UPDATE blobs AS b SET refs = b.refs + c.n FROM counted AS c
  WHERE c.body = {{BODY_BLOB}} AND b.bucket_id = c.bucket_id AND b.blob_id = c.content_id
),
of_manifests AS (
  UPDATE manifests AS m SET refs = m.refs + c.n FROM counted AS c
  WHERE c.body = {{BODY_PARTS}} AND m.bucket_id = c.bucket_id AND m.upload_id = c.content_id
),
-- Correct the placement group in the new rows: a blob may have moved since the row of its source was written.
hints AS (
  UPDATE objects AS o SET pg_id = j.pg_id FROM judged AS j
  WHERE j.hint <> j.pg_id AND o.bucket_id = j.bucket_id AND o.key = j.key AND o.content_id = j.content_id
)
SELECT EXISTS (SELECT FROM judged WHERE code IS NOT NULL) INTO has_lost_source;
IF has_lost_source THEN
  RAISE serialization_failure USING MESSAGE = 'the source of a copy has just changed, so the batch is sent again';
END IF;
