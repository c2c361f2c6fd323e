-- Whether write-back has begun to replace or delete this key in the old store. A difference between the two stores is
-- then Anvil's own work.
ALTER TABLE import_keys ADD COLUMN written_back bool NOT NULL DEFAULT false;
