DO $$ BEGIN
  -- Replicas start together, and only one may create the tables.
  PERFORM pg_advisory_xact_lock(1);
  IF to_regclass('orders') IS NOT NULL THEN RETURN; END IF;

  -- `stock` is all that was ever delivered. A sale does not change it.
  CREATE TABLE items (name text PRIMARY KEY, stock integer NOT NULL);
  INSERT INTO items VALUES ('teapot', 3), ('mug', 100), ('postcard', 100000);

  -- No constraint prevents overselling or a repeated number, so that the audit tests Atomicraft.
  -- In your own shop, also make `number` unique.
  CREATE TABLE orders (
    request text PRIMARY KEY,
    number bigint NOT NULL,
    customer text NOT NULL,
    item text NOT NULL
  );

  -- The latest recount, and Atomicraft's lineage at that time. The lineage is NULL during a recount.
  CREATE TABLE recount (round integer NOT NULL, lineage text);
  INSERT INTO recount VALUES (0, NULL);

  CREATE TABLE report (orders integer NOT NULL, fence bigint NOT NULL);
  INSERT INTO report VALUES (0, 0);
END $$
