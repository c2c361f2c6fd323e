-- The steps of commit-batch.sql that queue events. A listener is a receiver of a bucket's events, such as a
-- notification target or replication. Each listener gets one event for each row that the batch has not refused. These
-- steps run while the keys are locked, so the events of a key are in commit order (rule `events-in-order`).

-- name: note_origins
-- Saves which request caused each row in a setting of the transaction. The steps that add events read that setting.
IF has_listeners AND origins <> '' THEN
  PERFORM set_config('{{ORIGINS}}', split_part(origins, E'\n', this_turn), true);
END IF;

-- name: events_of_writes
IF has_listeners THEN
  {{APPEND_EVENTS}}
  JOIN (
    SELECT o.bucket_id, o.key, o.modified_ms, o.size, o.etag, o.version_id
    FROM unnest(stage) AS s JOIN objects AS o USING (bucket_id, key)
  ) AS s USING (bucket_id);
END IF;

-- name: events_of_deleted_keys
IF has_listeners THEN
  {{APPEND_EVENTS}}
  JOIN (
    SELECT *, NULL::int8 AS size, NULL::text AS etag
    FROM (SELECT bucket_id, key, NULL::uuid AS version_id, {{NOW_MS}} AS modified_ms FROM unnest(stage)) AS gone
  ) AS s USING (bucket_id);
END IF;

-- name: events_of_removed_versions
IF has_listeners THEN
  {{APPEND_EVENTS}}
  JOIN (
    SELECT *, NULL::int8 AS size, NULL::text AS etag
    FROM (SELECT bucket_id, key, version_id AS version_id, {{NOW_MS}} AS modified_ms FROM unnest(stage)) AS gone
  ) AS s USING (bucket_id);
END IF;

-- name: events_of_markers
-- Queues the events for new delete markers. Each is found as the newest row of its key in `object_versions`.
IF has_listeners THEN
  {{APPEND_EVENTS}}
  JOIN (
    SELECT *, NULL::int8 AS size, NULL::text AS etag FROM (
      SELECT s.bucket_id, s.key, v.version_id, v.modified_ms FROM unnest(stage) AS s CROSS JOIN LATERAL (
        SELECT version_id, modified_ms FROM object_versions AS o
        WHERE o.bucket_id = s.bucket_id AND o.key = s.key ORDER BY sequence LIMIT 1
      ) AS v
    ) AS gone
  ) AS s USING (bucket_id);
END IF;

-- name: events_of_replicas
-- Queues the events for versions that replication has brought from another bucket. Such versions must not be replicated
-- again, so every listener gets the events except replication itself.
IF has_listeners THEN
  {{APPEND_EVENTS}}
  JOIN (
    SELECT bucket_id, key, version_id, size, etag, {{NOW_MS}} AS modified_ms FROM unnest(stage)
  ) AS s USING (bucket_id)
  WHERE l.listener NOT LIKE '{{REPLICATION_LISTENERS}}';
END IF;
