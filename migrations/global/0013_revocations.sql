-- `locked`: an operator has disabled the key. IAM cannot make it active, and the password of its user does not work.
-- Nodes of the version before read only `disabled`, and the check keeps them from making such a key active.
--
-- `secret_dropped`: a secret of the key has been dropped. Sessions of the version before do not say which secret they
-- came from, so they all end then.
ALTER TABLE apps
  ADD COLUMN locked         boolean NOT NULL DEFAULT false,
  ADD COLUMN secret_dropped boolean NOT NULL DEFAULT false,
  ADD CONSTRAINT locked_key_is_disabled CHECK (disabled OR NOT locked);

CREATE FUNCTION note_dropped_secret() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  NEW.secret_dropped := true;
  RETURN NEW;
END $$;
CREATE TRIGGER note_dropped_secret BEFORE UPDATE ON apps
  FOR EACH ROW WHEN (OLD.old_secret IS NOT NULL AND NEW.old_secret IS NULL) EXECUTE FUNCTION note_dropped_secret();

-- Caches have a user with a password by the id of the user.
CREATE FUNCTION lock_changed() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  PERFORM record_change('app', user_id) FROM login_profiles WHERE user_id = OLD.user_id;
  RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER lock_changed AFTER UPDATE ON apps
  DEFERRABLE INITIALLY DEFERRED FOR EACH ROW WHEN (OLD.locked <> NEW.locked) EXECUTE FUNCTION lock_changed();
CREATE CONSTRAINT TRIGGER locked_key_deleted AFTER DELETE ON apps
  DEFERRABLE INITIALLY DEFERRED FOR EACH ROW WHEN (OLD.locked) EXECUTE FUNCTION lock_changed();
