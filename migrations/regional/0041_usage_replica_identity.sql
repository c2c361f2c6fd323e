-- usage_changes has no primary key. If a publication includes such a table, Postgres deletes its rows only with this.
--
-- All commits would wait behind an ALTER TABLE that waits for a long transaction. So each attempt ends early.
SET LOCAL lock_timeout = '1500ms';
DO $$
BEGIN
  LOOP
    BEGIN
      ALTER TABLE usage_changes REPLICA IDENTITY FULL;
      RETURN;
    EXCEPTION WHEN lock_not_available THEN
      PERFORM pg_sleep(5);
    END;
  END LOOP;
END $$;
