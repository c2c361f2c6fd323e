-- A service account of MinIO is an access key that may have a policy and an expiry of its own.
--
-- Nodes of earlier versions know neither, and would give such a key all permissions of its user. So it is always
-- `disabled` for them, and `inactive` holds its real state. `inactive` is null for all other keys.
ALTER TABLE apps
  ADD COLUMN policy     text,
  ADD COLUMN expires_at timestamptz,
  ADD COLUMN inactive   boolean,
  ADD CONSTRAINT limited_key_is_disabled
    CHECK (CASE WHEN inactive IS NULL THEN policy IS NULL AND expires_at IS NULL ELSE disabled END);

-- Every version disables and enables a key by setting `disabled`.
CREATE FUNCTION set_state_of_limited_key() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  NEW.inactive := NEW.disabled;
  NEW.disabled := true;
  RETURN NEW;
END $$;
CREATE TRIGGER set_state_of_limited_key BEFORE UPDATE OF disabled ON apps
  FOR EACH ROW WHEN (OLD.inactive IS NOT NULL) EXECUTE FUNCTION set_state_of_limited_key();
