/** What the steps of the group commit have in common; programs.ts has the function that they are part of. */

/** What becomes of a row: a code of OUTCOME, and a value that belongs to it. */
export const outcome = (ord: string, code: number | string, value = 'NULL'): string =>
  `ROW(${ord}, ${code}, ${value})::pg_temp.outcome`

/** A content that loses a reference. */
export const lostContent = (bucketId: string, contentId: string, body: string): string =>
  `ROW(${bucketId}, ${contentId}, ${body})::pg_temp.lost`

/** Rows in `refused` leave the batch. */
export const REFUSED = `
  IF cardinality(refused) > 0 THEN
    odd := odd || refused;
    stage := ARRAY(SELECT s FROM unnest(stage) AS s WHERE ord NOT IN (SELECT ord FROM unnest(refused)));
  END IF;`

/** @param query for the outcomes of those that leave */
export const refuse = (query: string): string => `refused := ARRAY(${query}); ${REFUSED}`
