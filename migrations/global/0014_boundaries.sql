-- The permissions boundary of a user or role. Like attached_policies.policy_id, it is the id of a managed policy, or
-- the ARN of a policy that every deployment has.
ALTER TABLE identities ADD COLUMN boundary_id text COLLATE "C";
CREATE INDEX identities_with_boundary ON identities (boundary_id) WHERE boundary_id IS NOT NULL;

CREATE FUNCTION policy_arn(policy text) RETURNS text LANGUAGE sql STABLE STRICT AS $$
  SELECT coalesce(
    (SELECT 'arn:aws:iam::' || lpad(tenant_id::text, 12, '0') || ':policy' || path || name
     FROM managed_policies WHERE id = policy),
    policy
  )
$$;

-- A document or an ARN, as in policies_of. A node of the version before can delete a policy that is a boundary. Then
-- the boundary allows nothing.
CREATE FUNCTION boundary_document(policy text) RETURNS text LANGUAGE sql STABLE STRICT AS $$
  SELECT CASE WHEN starts_with(policy, 'arn:') THEN policy ELSE coalesce((
    SELECT v.document FROM managed_policies m
    JOIN managed_policy_versions v ON v.policy_id = m.id AND v.version = m.default_version WHERE m.id = policy
  ), '{"Statement": []}') END
$$;

CREATE FUNCTION boundary_changed() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
  PERFORM identities_changed(ARRAY(SELECT id FROM identities WHERE boundary_id = OLD.id));
  RETURN NULL;
END $$;
CREATE CONSTRAINT TRIGGER boundary_changed AFTER UPDATE OR DELETE ON managed_policies
  DEFERRABLE INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION boundary_changed();
