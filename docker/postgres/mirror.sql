-- Lets Anvil mirror this server to the drives of its nodes (docs/operate/postgres.md). Run it as a superuser, in Anvil's
-- database. The image does that when it makes the database.
ALTER ROLE anvil REPLICATION;
GRANT pg_read_all_stats TO anvil;
GRANT EXECUTE ON FUNCTION pg_reload_conf() TO anvil;
-- If no node runs, the log for the nodes takes at most this much of the server's disk.
ALTER SYSTEM SET max_slot_wal_keep_size = '4GB';
SELECT pg_reload_conf();
-- This grant turns the mirror on. From then on, Anvil decides which standbys commits wait for.
GRANT ALTER SYSTEM ON PARAMETER synchronous_standby_names TO anvil;
