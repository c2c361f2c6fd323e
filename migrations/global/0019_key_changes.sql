-- How ANVIL_SECRET_ENCRYPTION_KEY changes (rule `encryption-keys`). These tables have no foreign keys, so that
-- `pg_restore --clean` of an older dump can still drop the older tables.

-- The encryption keys of each process that holds the lease of a node.
--   is_running     false: its lease ran out long ago
--   key_ids        in the order of its setting. Null: it has not reported them, as nodes of earlier versions never do
--   used_key_ids   the key that it writes with, and those of its commits that are still under way
CREATE TABLE node_keys (
  process_id   text             PRIMARY KEY,
  region       text COLLATE "C" NOT NULL,
  node_id      text COLLATE "C" NOT NULL,
  host         text             NOT NULL,
  is_running   boolean          NOT NULL,
  key_ids      text[],
  used_key_ids text[]
);

-- The regions whose leases have been compared with node_keys. Any other region may run nodes of earlier versions.
CREATE TABLE node_key_regions (
  region text COLLATE "C" PRIMARY KEY
);

-- Keys that nobody writes with again. A key also stays in encryption_keys until nothing needs it.
--   done_regions   the regions whose databases no longer need it
CREATE TABLE retired_keys (
  key_id       text        PRIMARY KEY,
  done_regions text[]      NOT NULL DEFAULT '{}',
  retired_at   timestamptz NOT NULL DEFAULT now()
);

-- Does what a foreign key to encryption_keys would do, for ids in arrays and documents. A command that began before a
-- key was retired may still try to write with it.
CREATE FUNCTION refuse_dropped_key() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
  named   text[];
  dropped text;
BEGIN
  IF TG_TABLE_NAME = 'kms_keys' THEN
    named := NEW.secret_key_ids;
  ELSE
    named := ARRAY(SELECT hit[1] FROM regexp_matches(NEW.document, '"keyId":"(\w+)"', 'g') AS hit);
  END IF;
  PERFORM FROM encryption_keys WHERE key_id = ANY (named) ORDER BY key_id FOR KEY SHARE;
  SELECT key_id INTO dropped FROM retired_keys
  WHERE key_id = ANY (named) AND key_id NOT IN (SELECT key_id FROM encryption_keys);
  IF FOUND THEN
    RAISE foreign_key_violation USING MESSAGE = format('encryption key %s was dropped meanwhile: try again', dropped);
  END IF;
  RETURN NEW;
END $$;

CREATE TRIGGER refuse_dropped_key BEFORE INSERT OR UPDATE OF secret_key_ids ON kms_keys
  FOR EACH ROW EXECUTE FUNCTION refuse_dropped_key();
CREATE TRIGGER refuse_dropped_key BEFORE INSERT OR UPDATE OF document ON bucket_configurations
  FOR EACH ROW WHEN (NEW.kind IN ('destinations', 'import')) EXECUTE FUNCTION refuse_dropped_key();
