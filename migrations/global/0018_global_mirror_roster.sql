-- The roster of the metadata mirror, if this database has a server of its own. The regional tables of the same shape
-- explain the columns. `region` is the one region whose nodes mirror this server.
CREATE TABLE global_mirror_roster (
  singleton        bool PRIMARY KEY DEFAULT true CHECK (singleton),
  version          int8 NOT NULL DEFAULT 0,
  epoch            int4 NOT NULL DEFAULT 0,
  log_id           int8 NOT NULL DEFAULT 0,
  region           text,
  members          text[] NOT NULL DEFAULT '{}',
  previous         text[],
  invited          text[] NOT NULL DEFAULT '{}',
  wanted_quorum    int4 NOT NULL DEFAULT 0,
  drives_per_host  int4 NOT NULL DEFAULT 1,
  server_start     text NOT NULL DEFAULT '',
  is_short_of_room bool NOT NULL DEFAULT false,
  backups          jsonb NOT NULL DEFAULT '[]',
  moved_to         text
);
INSERT INTO global_mirror_roster DEFAULT VALUES;

CREATE TABLE global_mirror_receivers (
  node_id    text COLLATE "C" PRIMARY KEY,
  timeline   int4 NOT NULL,
  since      int8,
  backups    text NOT NULL,
  is_leaving bool NOT NULL
);
