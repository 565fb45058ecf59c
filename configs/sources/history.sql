-- One row for each version of an order, from the changes that history.yaml exports.
-- A version holds from valid_from until just before valid_to, which is NULL while it is current.
-- For another table, replace the two names, and id with the columns of its primary key.
CREATE VIEW orders_history AS
WITH truncates AS MATERIALIZED (
  SELECT __commit_position, __sequence, __commit_time FROM orders_changes WHERE __row_kind = 'truncate'
)
SELECT
  changes.*,
  __commit_time AS valid_from,
  -- A version ends with the next change of its key, or with the next truncate. least ignores NULL.
  least(__next_change, (
    SELECT min(t.__commit_time) FROM truncates t
    WHERE (t.__commit_position, t.__sequence) > (changes.__commit_position, changes.__sequence)
  )) AS valid_to
FROM (
  SELECT *, lead(__commit_time) OVER (PARTITION BY id ORDER BY __commit_position, __sequence) AS __next_change
  FROM orders_changes
) changes
WHERE __row_kind IN ('insert', 'update_after');
