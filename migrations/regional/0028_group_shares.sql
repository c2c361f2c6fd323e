-- No node reads all placement groups. Each reads its own share (src/main/maintenance/shares.ts), and finds others by these indexes.
CREATE INDEX placement_groups_by_share ON placement_groups (((id & 65535) * 40503 & 65535), id);
-- Without fastupdate, each search would also read the list of the latest changes.
CREATE INDEX placement_groups_by_drive ON placement_groups USING gin (members) WITH (fastupdate = off);
CREATE INDEX placement_groups_by_code ON placement_groups (m, k);
CREATE INDEX placement_groups_by_state ON placement_groups (state, id);

-- What a node has found in its share, as JSON. A node that has found nothing has no row.
CREATE TABLE share_reports (
  topic   text NOT NULL,
  node_id text NOT NULL,
  report  text NOT NULL,
  PRIMARY KEY (topic, node_id)
);
