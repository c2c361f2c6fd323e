-- How many unfinished uploads each bucket has: the sum of its rows. Triggers keep it, so the writes of older nodes, the
-- moves of buckets and the load of an export all count.
CREATE TABLE upload_counts (
  bucket_id int8 NOT NULL,
  uploads   int8 NOT NULL,
  slot      uuid NOT NULL DEFAULT gen_random_uuid(),
  PRIMARY KEY (bucket_id, slot)
) WITH (fillfactor = 50);

-- A transaction changes a row that no other one has locked, or adds a row. So it never waits, and a bucket has as many
-- rows as it has had writers at one time.
CREATE FUNCTION count_uploads() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
  bucket int8;
  difference int8;
BEGIN
  FOR bucket, difference IN
    SELECT bucket_id, CASE TG_OP WHEN 'INSERT' THEN count(*) ELSE -count(*) END FROM changed GROUP BY bucket_id
  LOOP
    UPDATE upload_counts SET uploads = uploads + difference
    WHERE bucket_id = bucket
      AND slot = (SELECT slot FROM upload_counts WHERE bucket_id = bucket LIMIT 1 FOR UPDATE SKIP LOCKED);
    IF NOT FOUND THEN
      INSERT INTO upload_counts (bucket_id, uploads) VALUES (bucket, difference);
    END IF;
  END LOOP;
  RETURN NULL;
END $$;

-- Commits would wait behind a lock that waits for a long transaction. So each attempt ends early.
SET LOCAL lock_timeout = '1500ms';
DO $$
BEGIN
  LOOP
    BEGIN
      LOCK TABLE uploads IN SHARE ROW EXCLUSIVE MODE;
      RETURN;
    EXCEPTION WHEN lock_not_available THEN
      PERFORM pg_sleep(5);
    END;
  END LOOP;
END $$;
CREATE TRIGGER count_new_uploads AFTER INSERT ON uploads REFERENCING NEW TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION count_uploads();
CREATE TRIGGER count_ended_uploads AFTER DELETE ON uploads REFERENCING OLD TABLE AS changed
  FOR EACH STATEMENT EXECUTE FUNCTION count_uploads();
INSERT INTO upload_counts (bucket_id, uploads) SELECT bucket_id, count(*) FROM uploads GROUP BY bucket_id;
