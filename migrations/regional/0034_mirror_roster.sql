-- The roster of the metadata mirror: the nodes whose confirmations commits wait for (rule `mirror-quorum`).
-- previous holds the members before a change, until the server's setting names the new ones.
-- invited nodes already receive the log, but do not count yet.
-- epoch grows with each restore (rule `one-database`).
CREATE TABLE mirror_roster (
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
INSERT INTO mirror_roster DEFAULT VALUES;

-- What each receiver reports: it holds the log from `since` on, and its drives list these backups.
CREATE TABLE mirror_receivers (
  node_id    text COLLATE "C" PRIMARY KEY,
  timeline   int4 NOT NULL,
  since      int8,
  backups    text NOT NULL,
  is_leaving bool NOT NULL
);

-- Invitations of `anvil cluster invite`. Only the SHA-256 of a token's secret is stored.
CREATE TABLE invitations (
  digest     bytea PRIMARY KEY,
  expires_ms int8 NOT NULL,
  uses       int4 NOT NULL,
  used_by    text[] NOT NULL DEFAULT '{}'
);
