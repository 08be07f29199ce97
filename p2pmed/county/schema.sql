-- A county's database, version 1. The schema p2pmed is ours and may change; the schema county is
-- for analysts (docs/reference/county-sql.md). A month is a number such as 202605.

CREATE SCHEMA IF NOT EXISTS p2pmed;  -- an administrator may have made it, empty

CREATE TABLE p2pmed.county (
    one boolean NOT NULL DEFAULT true CHECK (one),
    version int NOT NULL,
    network bytea NOT NULL,
    ledger bytea NOT NULL,
    first_open int NOT NULL,  -- earlier months take no more rows
    generation uuid NOT NULL DEFAULT gen_random_uuid()  -- new when the tables were emptied
);

CREATE TABLE p2pmed.month (
    month int NOT NULL,
    dropped boolean NOT NULL DEFAULT false,
    dropped_rows bigint NOT NULL DEFAULT 0,  -- entries and blocks
    archived text[]  -- if a store took it: the object, the store's address, and the seat's folder
);

-- Whoever appends locks the row of the log or ledger: that keeps each place filled once.
CREATE TABLE p2pmed.log (
    number int GENERATED ALWAYS AS IDENTITY,
    key bytea NOT NULL,  -- device (32) and incarnation (16)
    next_seq bigint NOT NULL DEFAULT 0,
    head bytea NOT NULL
) WITH (fillfactor = 50);

CREATE TABLE p2pmed.entry (
    seq bigint NOT NULL,
    wall_ms bigint NOT NULL,
    log int NOT NULL,
    month int NOT NULL,
    id bytea NOT NULL,
    kind text NOT NULL,
    raw bytea NOT NULL  -- as it was signed, with zeros for its loose key
) PARTITION BY LIST (month);

-- Places of which a seat had only the id, because it began with a snapshot or pruned them.
CREATE TABLE p2pmed.missing (log int, seq bigint, id bytea NOT NULL);

-- Entries for a place at which their author signed another.
CREATE TABLE p2pmed.fork (
    id bytea NOT NULL, log int NOT NULL, seq bigint NOT NULL, raw bytea NOT NULL
);

CREATE TABLE p2pmed.ledger (
    number int GENERATED ALWAYS AS IDENTITY,
    id bytea NOT NULL,
    name text NOT NULL,
    is_county boolean NOT NULL,
    founding bytea NOT NULL,
    height bigint NOT NULL DEFAULT 0,
    time_ms bigint,
    anchored bigint NOT NULL DEFAULT 0,
    predecessor bytea,  -- the lost ledger that it follows
    merged_into bytea
) WITH (fillfactor = 50);

CREATE TABLE p2pmed.block (
    height bigint NOT NULL,
    time_ms bigint NOT NULL,
    ledger int NOT NULL,
    month int NOT NULL,
    entries int NOT NULL,
    raw bytea NOT NULL
) PARTITION BY LIST (month);

-- Rows of the county ledger's final state, by the public view that they are the source of.
CREATE TABLE p2pmed.fact (view text, key bytea, fields jsonb NOT NULL);

-- Which seat writes the facts, and how far. It decides nothing else.
CREATE TABLE p2pmed.facts (
    one boolean NOT NULL DEFAULT true CHECK (one),
    turn uuid NOT NULL DEFAULT gen_random_uuid(),  -- new with each write
    seat bytea,
    height bigint,  -- null while they are being built
    mark bytea  -- names the state and the views
);
INSERT INTO p2pmed.facts DEFAULT VALUES;

CREATE TABLE p2pmed.token (
    digest text, seat bytea, may text[] NOT NULL, until_ms bigint NOT NULL,
    server text NOT NULL,  -- names the running server and the table that the seat wrote it to
    written timestamptz NOT NULL DEFAULT now()
);

-- Gateways write no log, so no ledger knows them: seats note each that they have served.
CREATE TABLE p2pmed.gateway (
    key bytea NOT NULL, chain bytea[] NOT NULL, name text NOT NULL,
    revoked boolean NOT NULL DEFAULT false
);

-- From here on each statement makes one named part, which `county rebuild` makes again if it is
-- missing (schema.py): a restore makes keys and indexes last, and an administrator may drop a view.

ALTER TABLE p2pmed.county ADD CONSTRAINT county_pkey PRIMARY KEY (one);
ALTER TABLE p2pmed.month ADD CONSTRAINT month_pkey PRIMARY KEY (month);
ALTER TABLE p2pmed.log ADD CONSTRAINT log_pkey PRIMARY KEY (number);
ALTER TABLE p2pmed.log ADD CONSTRAINT log_key_key UNIQUE (key);
ALTER TABLE p2pmed.missing ADD CONSTRAINT missing_pkey PRIMARY KEY (log, seq);
ALTER TABLE p2pmed.fork ADD CONSTRAINT fork_pkey PRIMARY KEY (id);
ALTER TABLE p2pmed.ledger ADD CONSTRAINT ledger_pkey PRIMARY KEY (number);
ALTER TABLE p2pmed.ledger ADD CONSTRAINT ledger_id_key UNIQUE (id);
ALTER TABLE p2pmed.fact ADD CONSTRAINT fact_pkey PRIMARY KEY (view, key);
ALTER TABLE p2pmed.facts ADD CONSTRAINT facts_pkey PRIMARY KEY (one);
ALTER TABLE p2pmed.token ADD CONSTRAINT token_pkey PRIMARY KEY (digest, seat);
ALTER TABLE p2pmed.gateway ADD CONSTRAINT gateway_pkey PRIMARY KEY (key);
CREATE UNIQUE INDEX entry_log_seq_month_idx ON p2pmed.entry (log, seq, month);
CREATE INDEX entry_id_idx ON p2pmed.entry (id);
CREATE UNIQUE INDEX block_ledger_height_month_idx ON p2pmed.block (ledger, height, month);

-- For analysts. No view shows a patient's pseudonym, a member of staff, or a body.

CREATE SCHEMA IF NOT EXISTS county;

CREATE FUNCTION county.moment(ms bigint) RETURNS timestamptz LANGUAGE sql IMMUTABLE
    RETURN CASE WHEN ms BETWEEN 0 AND 253402300799000 THEN to_timestamp(ms / 1000.0) END;

CREATE FUNCTION county.day(days text) RETURNS date LANGUAGE sql IMMUTABLE
    RETURN date '1970-01-01' + nullif(days::int, 0);

CREATE VIEW county.progress AS
SELECT (SELECT coalesce(sum(next_seq), 0)::bigint FROM p2pmed.log) AS transactions,
    (SELECT count(*) FROM p2pmed.missing) AS missing,
    (SELECT coalesce(sum(height), 0)::bigint FROM p2pmed.ledger) AS blocks,
    (SELECT height FROM p2pmed.ledger WHERE id = county.ledger) AS county_height,
    (SELECT height FROM p2pmed.facts) AS views_height,
    (SELECT count(*) FROM p2pmed.month WHERE dropped) AS months_dropped
FROM p2pmed.county;

CREATE VIEW county.devices AS
SELECT key AS device, fields->>'name' AS name, fields->>'place' AS place,
    ARRAY(SELECT jsonb_array_elements_text(fields->'roles')) AS roles,
    county.moment((fields->>'not_after')::bigint) AS valid_until,
    (fields->>'revoked')::boolean AS revoked
FROM p2pmed.fact WHERE view = 'devices';

CREATE VIEW county.gateways AS SELECT key AS device, name, revoked FROM p2pmed.gateway;

CREATE VIEW county.villages AS
SELECT id AS ledger, name, height, anchored, county.moment(time_ms) AS last_block,
    coalesce(merged_into, successor) AS continued_in
FROM p2pmed.ledger LEFT JOIN (
    SELECT DISTINCT ON (predecessor) predecessor AS id, id AS successor FROM p2pmed.ledger
    WHERE predecessor IS NOT NULL ORDER BY 1, 2) later USING (id)
WHERE NOT is_county;

CREATE VIEW county.transactions AS
SELECT entry.id, substr(log.key, 1, 32) AS device,
    device.fields->>'place' AS place, seq, kind, county.moment(wall_ms) AS written, month,
    length(raw) AS bytes
FROM p2pmed.entry JOIN p2pmed.log ON log.number = entry.log
LEFT JOIN p2pmed.fact device ON device.view = 'devices' AND device.key = substr(log.key, 1, 32);

CREATE VIEW county.blocks AS
SELECT ledger.id AS ledger, block.height, county.moment(block.time_ms) AS decided,
    entries AS transactions, month
FROM p2pmed.block JOIN p2pmed.ledger ON ledger.number = block.ledger;

CREATE VIEW county.forks AS
SELECT fork.id, substr(log.key, 1, 32) AS device, seq
FROM p2pmed.fork JOIN p2pmed.log ON log.number = fork.log;

CREATE VIEW county.discrepancies AS
SELECT key AS id, fields->>'reason' AS reason, decode(fields->>'first', 'hex') AS first,
    decode(fields->>'second', 'hex') AS second, county.moment((fields->>'time')::bigint) AS found,
    nullif(fields->>'ruling', '') AS ruling
FROM p2pmed.fact WHERE view = 'discrepancies';

CREATE VIEW county.recalls AS
SELECT convert_from(substr(key, 1, 14), 'UTF8') AS gtin,
    convert_from(substr(key, 15), 'UTF8') AS lot, decode(fields->>'recall', 'hex') AS id,
    decode(fields->>'recalled_by', 'hex') AS device
FROM p2pmed.fact WHERE view = 'recalled lots' AND fields->>'recall' <> ''
    AND ((fields->>'official')::boolean OR fields->>'maker' IN ('', fields->>'recalled_by'));

-- The key is place 00 item 00 lot, all in UTF-8; an overseer's has no place.
CREATE VIEW county.stock_recalls AS
SELECT convert_from(substr(rest, 1, position('\x00'::bytea IN rest) - 1), 'UTF8') AS item,
    convert_from(substr(rest, position('\x00'::bytea IN rest) + 1), 'UTF8') AS lot,
    nullif(convert_from(substr(key, 1, position('\x00'::bytea IN key) - 1), 'UTF8'), '') AS only_at,
    decode(fields->>'id', 'hex') AS id
FROM p2pmed.fact, LATERAL (SELECT substr(key, position('\x00'::bytea IN key) + 1)) AS tail (rest)
WHERE view = 'recalled loose lots' AND fields->>'lifted' = 'false';

-- A pack whose last step was overruled shows the side that stands (rulings.py).
CREATE VIEW county.packs AS
WITH ruled AS (
    SELECT DISTINCT ON (named) decode(named, 'hex') AS key, fields
    FROM p2pmed.fact, jsonb_array_elements_text(fields->'packs') AS named
    WHERE view = 'discrepancies' ORDER BY named, (fields->>'time')::bigint DESC, fact.key)
SELECT convert_from(substr(pack.key, 1, 14), 'UTF8') AS gtin,
    convert_from(substr(pack.key, 15), 'UTF8') AS serial, stands.fields->>'lot' AS lot,
    county.day(stands.fields->>'expiry') AS expiry, stands.fields->>'state' AS state,
    decode(stands.fields->>'holder', 'hex') AS device, device.fields->>'place' AS place,
    ruled.fields->>'ruling' AS ruling
FROM p2pmed.fact pack LEFT JOIN ruled USING (key)
CROSS JOIN LATERAL (SELECT CASE WHEN ruled.fields->'overruled' @> (pack.fields->'last')
    THEN pack.fields || ruled.fields ELSE pack.fields END AS fields) stands
LEFT JOIN p2pmed.fact device
    ON device.view = 'devices' AND device.key = decode(stands.fields->>'holder', 'hex')
WHERE pack.view = 'packs';

CREATE VIEW county.stock_moves AS
SELECT key AS id, county.day(fields->>'day') AS day, move->>'item' AS item,
    move->>'lot' AS lot, (move->>'quantity')::bigint AS quantity,
    move->'source'->>'place' AS from_place, move->'source'->>'kind' AS from_kind,
    move->'target'->>'place' AS to_place, move->'target'->>'kind' AS to_kind,
    move->>'reason' AS reason
FROM p2pmed.fact, jsonb_array_elements(fields->'moves') AS move
WHERE view = 'stock book' AND fields->>'undone' = '';

CREATE VIEW county.stock AS
SELECT place, item, lot, sum(change)::bigint AS quantity
FROM county.stock_moves,
    LATERAL (VALUES (to_place, to_kind, quantity), (from_place, from_kind, -quantity))
        AS side (place, kind, change)
WHERE kind IN ('store', 'team', 'ward') GROUP BY place, item, lot HAVING sum(change) <> 0;
