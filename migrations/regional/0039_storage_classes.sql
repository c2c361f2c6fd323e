-- The storage classes that an operator has defined. Only the region's first database has rows.
-- kind is 'ssd' or 'hdd', or NULL for any drive. k and m are NULL if the class follows ANVIL_ERASURE_CODE.
-- Placement groups that were opened before since_ms keep their code and their kinds of drives.
CREATE TABLE storage_classes (
  name         text PRIMARY KEY,
  kind         text,
  k            int2,
  m            int2,
  small_on_ssd bool NOT NULL,
  since_ms     int8 NOT NULL,
  defined_ms   int8 NOT NULL
);

-- Like lifecycle_passes, for the rules that move objects to another storage class.
CREATE TABLE transition_passes (
  bucket_id int8 PRIMARY KEY,
  name      text NOT NULL,
  place     text
);

-- drives.detected_kind is what the kernel says, and drives.set_kind what an operator has said instead.
--
-- placement_groups.storage_class is NULL for STANDARD. An open group of another class has the state -1 instead of 0. So
-- classes can have open groups with the same code and members, and older versions write nothing into them.
--
-- nodes.classes_process_id equals process_id if the node's process knows storage classes.
--
-- ALTER TABLE waits for long transactions, such as an export, and all commits of running nodes would wait behind it. So
-- each attempt ends early.
SET LOCAL lock_timeout = '1500ms';
DO $$
BEGIN
  LOOP
    BEGIN
      ALTER TABLE placement_groups ADD COLUMN storage_class text;
      ALTER TABLE drives ADD COLUMN detected_kind text, ADD COLUMN set_kind text;
      ALTER TABLE nodes ADD COLUMN classes_process_id text;
      RETURN;
    EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
      PERFORM pg_sleep(5);
    END;
  END LOOP;
END $$;
CREATE UNIQUE INDEX placement_groups_open_in_class ON placement_groups (storage_class, full_copies, k, m, members)
  WHERE state = -1;
