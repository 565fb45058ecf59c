# Appends every change of the table orders in SHOP to a table in REPORTS, for the view in history.sql.
name: history
incremental: changes
create_slot: true
set_replica_identity: true
source:
  path: env:SHOP
  table: public.orders
sinks:
  - {to: env:REPORTS, table: orders_changes, mode: append}
