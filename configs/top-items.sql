-- Keep the three best-selling items in a PostgreSQL table. The query needs DuckDB on PATH.
--
--   export DATABASE_URL=postgres://user@localhost/shop
--   clinkctl run configs/top-items.sql --key 2026-11-30
SET state = '.clinkctl-state';

CREATE TABLE orders (item VARCHAR, quantity INT, price DECIMAL(18,2))
WITH (connector = 'file', path = 'configs/data/daily/*.csv');

-- delete_missing removes an item that has dropped out of the top three.
CREATE TABLE top_items (item VARCHAR PRIMARY KEY, place INT, revenue DECIMAL(18,2))
WITH (connector = 'postgres', path = 'env:DATABASE_URL', mode = 'upsert', delete_missing = true);

INSERT INTO top_items
SELECT item, ROW_NUMBER() OVER (ORDER BY revenue DESC, item) AS place, revenue
FROM (SELECT item, SUM(quantity * price) AS revenue FROM orders GROUP BY item)
ORDER BY place
LIMIT 3;
