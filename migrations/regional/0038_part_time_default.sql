-- COPY cannot compute a value. With this default, a copied part gets the time of its transaction by the database's clock.
--
-- ALTER TABLE waits for long transactions, such as an export, and all requests of running nodes would wait behind it.
-- So each attempt ends early. It waits longer than deadlock_timeout, after which Postgres cancels an autovacuum for it.
SET LOCAL lock_timeout = '1500ms';
DO $$
BEGIN
  LOOP
    BEGIN
      ALTER TABLE parts ALTER COLUMN modified_ms SET DEFAULT floor(extract(epoch FROM now()) * 1000)::int8;
      RETURN;
    EXCEPTION WHEN lock_not_available THEN
      PERFORM pg_sleep(5);
    END;
  END LOOP;
END $$;
