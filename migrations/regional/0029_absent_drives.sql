ALTER TABLE drives
  -- Since when its node cannot use it. NULL: it can, or the node does not say. 0: repair does not wait for it.
  ADD COLUMN away_since_ms int8,
  -- Drives of one node with the same value share a file system. '': not known.
  ADD COLUMN file_system text NOT NULL DEFAULT '',
  -- It is lost because its node was removed, and comes back if that is undone.
  ADD COLUMN lost_with_node boolean NOT NULL DEFAULT false;
