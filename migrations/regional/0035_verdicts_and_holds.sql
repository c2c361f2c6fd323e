-- Whether nodes may remove data on the word of this database (rule `lesser-database`).
-- system_id and timeline are the last identity that was accepted. proof says why, and is '' if an operator confirmed it.
-- A drive adopts that identity if it remembers a timeline of the same system from covers_from on. With 0, any drive does.
-- doubt says why commits may be missing. It pauses removal on all nodes, and only a confirmation clears it.
CREATE TABLE database_verdict (
  singleton          bool PRIMARY KEY DEFAULT true CHECK (singleton),
  system_id          text NOT NULL DEFAULT '',
  timeline           int4 NOT NULL DEFAULT 0,
  covers_from        int4 NOT NULL DEFAULT 0,
  proof              text NOT NULL DEFAULT '',
  confirmed_timeline int4 NOT NULL DEFAULT 0,
  doubt              text NOT NULL DEFAULT ''
);
INSERT INTO database_verdict DEFAULT VALUES;

-- The standbys of the primary, as a node saw them last on each timeline. first_ms is the time of the first look.
CREATE TABLE standby_views (
  timeline          int4 PRIMARY KEY,
  system_id         text NOT NULL,
  timeline_base     int4 NOT NULL,
  first_ms          int8 NOT NULL,
  version           int8 NOT NULL DEFAULT 1,
  synchronous_names text NOT NULL,
  standbys          jsonb NOT NULL
);

-- The nodes that have compared their drives with the database on a timeline, and whether their commits wait until the
-- synchronous standbys have flushed them.
CREATE TABLE timeline_witnesses (
  timeline     int4 NOT NULL,
  node_id      text COLLATE "C" NOT NULL,
  commits_wait bool NOT NULL,
  PRIMARY KEY (timeline, node_id)
);

-- Until until_ms, nodes keep the data that an export names: all that became unused at since_ms or later, or by a
-- transaction from oldest_xid on (rule `export-holds`).
CREATE TABLE export_holds (
  export_id  uuid PRIMARY KEY,
  since_ms   int8 NOT NULL,
  oldest_xid xid8 NOT NULL,
  until_ms   int8 NOT NULL
);

-- nodes.verdicts_process_id equals process_id if the node's process knows the tables above. Older versions do not write it.
--
-- ALTER TABLE waits for long transactions, such as an export, and the leases of running nodes would wait behind it. So
-- each attempt ends early.
SET LOCAL lock_timeout = '1500ms';
DO $$
BEGIN
  LOOP
    BEGIN
      ALTER TABLE nodes ADD COLUMN verdicts_process_id text;
      RETURN;
    EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
      PERFORM pg_sleep(5);
    END;
  END LOOP;
END $$;
