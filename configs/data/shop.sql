-- Generates shop.db: sqlite3 shop.db < shop.sql
CREATE TABLE orders (id INTEGER PRIMARY KEY, ordered_at DATETIME, item TEXT, price DECIMAL(10,2), paid BOOLEAN);
WITH RECURSIVE n(i) AS (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 119)
INSERT INTO orders
SELECT i + 1, datetime('2026-11-29', (36 * i) || ' minutes'), 'item-' || (i % 7), (199 + i * 791 % 9000) / 100.0, i % 5 > 0 FROM n;

CREATE TABLE items (item TEXT PRIMARY KEY, category TEXT NOT NULL);
INSERT INTO items SELECT DISTINCT item, iif(item < 'item-3', 'books', 'games') FROM orders ORDER BY item;

CREATE TABLE refunds (id INTEGER PRIMARY KEY, order_id INTEGER NOT NULL REFERENCES orders, amount DECIMAL(10,2) NOT NULL);
INSERT INTO refunds (order_id, amount) SELECT id, price FROM orders WHERE paid AND id % 19 = 0;
