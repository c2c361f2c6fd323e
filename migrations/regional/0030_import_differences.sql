-- What an import could not bring over as the old store has it. The rows stay after the import has ended.
--   name_hash   MD5 of the key, because keys of the old store may be too long for an index
--   kind        ImportDifference in metadata/import-model.ts
CREATE TABLE import_differences (
  bucket_id int8 NOT NULL,
  name_hash uuid NOT NULL,
  key       text COLLATE "C" NOT NULL,
  kind      text NOT NULL,
  reason    text NOT NULL,
  PRIMARY KEY (bucket_id, name_hash)
);
