-- A revoked invitation has also expired, so that nodes of earlier versions refuse it, too.
-- secret_mark identifies the three secrets under which it was made. Earlier versions leave it null.
ALTER TABLE invitations ADD COLUMN is_revoked boolean NOT NULL DEFAULT false, ADD COLUMN secret_mark text;
