-- The name of the node's host. Nodes of earlier versions leave it empty.
ALTER TABLE nodes ADD COLUMN host_name text NOT NULL DEFAULT '';
-- Until this time, the node's data is not rebuilt elsewhere while the node is away.
ALTER TABLE nodes ADD COLUMN maintenance_until_ms int8 NOT NULL DEFAULT 0;

-- What each node has found wrong, as JSON. A node without a problem has no row.
-- The table is unlogged, so that a report can be written while commits wait for a standby.
CREATE UNLOGGED TABLE health_reports (
  node_id  text PRIMARY KEY,
  report   text NOT NULL,
  until_ms int8 NOT NULL
);
