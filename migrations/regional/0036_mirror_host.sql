-- The node that runs this server, if it is the embedded Postgres.
ALTER TABLE mirror_roster ADD COLUMN host text;
