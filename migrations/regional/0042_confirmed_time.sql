-- When an operator last ran `removal confirm`, by the database's clock. Older shards of unknown groups may be removed.
ALTER TABLE database_verdict ADD COLUMN operator_confirmed_ms int8 NOT NULL DEFAULT 0;
