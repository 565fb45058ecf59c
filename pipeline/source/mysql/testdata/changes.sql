-- The statements behind the recorded logs. Each table is one case of log_recorded_test.go.
SET NAMES utf8mb4, time_zone = '+00:00', sql_mode = '';
CREATE DATABASE shop CHARACTER SET utf8mb4;
USE shop;

CREATE TABLE numbers (id int PRIMARY KEY, tiny tinyint, utiny tinyint unsigned, umedium mediumint unsigned,
  ubig bigint unsigned, bits bit(64), amount decimal(20,4), padded decimal(6,2) zerofill, ratio double);
CREATE TABLE times (id int PRIMARY KEY, d date, dt datetime, dt3 datetime(3), dt6 datetime(6), ts timestamp(2) NULL,
  tm time, tm1 time(1), y year);
CREATE TABLE texts (id int PRIMARY KEY, c char(4), v varchar(20), t text, fixed binary(4), b blob,
  e enum('a', 'é'), s set('x', 'y', 'z'), j json);
CREATE TABLE written (id int PRIMARY KEY, note varchar(9));
CREATE TABLE truncated LIKE written;
CREATE TABLE renamed LIKE written;
CREATE TABLE filled LIKE written;
CREATE TABLE replaced LIKE written;
CREATE TABLE minimal LIKE written;
CREATE TABLE xa_committed LIKE written;
CREATE TABLE xa_rolled_back LIKE written;
CREATE TABLE untouched LIKE written;
INSERT INTO minimal VALUES (1, 'a');
FLUSH BINARY LOGS;

INSERT INTO numbers VALUES
  (1, -128, 255, 16777215, 18446744073709551615, 18446744073709551615, -1234567890123456.0001, 1.5, 0.1),
  (2, NULL, 0, 0, 0, 0, 0, 0, NULL);
INSERT INTO times VALUES
  (1, '9999-12-31', '1000-01-01 00:00:00', '2026-11-30 23:59:59.12', '2026-01-02 03:04:05.000006',
    '2038-01-19 03:14:07.99', '-838:59:59', '12:00:00', 2155),
  (2, '0000-00-00', '0000-00-00 00:00:00', '2026-00-00 00:00:00', NULL, NULL, '00:00:00', '-00:00:00.5', NULL);
INSERT INTO texts VALUES
  (1, 'ab  ', 'é€😀 ', '', 'a', 'a\0b', 'é', 'z,x', '{"a": [1, -2.5, "é", true, null], "bb": {}}'),
  (2, '', '', NULL, '', '', 'other', '', '"text"');

INSERT INTO written VALUES (1, 'a'), (2, NULL);
UPDATE written SET note = 'b' WHERE id = 1;
UPDATE written SET id = 3 WHERE id = 2;
DELETE FROM written WHERE id = 1;

INSERT INTO truncated VALUES (1, 'a');
TRUNCATE truncated;
INSERT INTO truncated VALUES (2, 'b');

INSERT INTO renamed VALUES (1, 'a');
ALTER TABLE renamed RENAME COLUMN note TO remark;
INSERT INTO renamed VALUES (2, 'b');

INSERT INTO filled VALUES (1, 'a');
ALTER TABLE filled ADD n int NOT NULL DEFAULT 5;
INSERT INTO filled VALUES (2, 'b', 6);

DROP TABLE replaced;
CREATE TABLE replaced LIKE written;

SET binlog_row_image = MINIMAL;
UPDATE minimal SET note = 'b';
SET binlog_row_image = FULL;

XA START 'a';
INSERT INTO xa_committed VALUES (1, 'a');
XA END 'a';
XA PREPARE 'a';
XA COMMIT 'a';

XA START 'b';
INSERT INTO xa_rolled_back VALUES (1, 'a');
XA END 'b';
XA PREPARE 'b';
XA ROLLBACK 'b';
