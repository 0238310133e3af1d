-- The feed of changes. Package pg/feed explains it. Times are Unix seconds.

-- These exist if an older dump was loaded over them. That feed is ahead of the rows, so it begins anew.
DROP FUNCTION IF EXISTS headcount_seed, headcount_expire, headcount_record, headcount_lock_feed, headcount_stamp, headcount_expiry,
    headcount_advance(text, integer, bigint, bigint, bigint);
DROP TABLE IF EXISTS headcount_feed, headcount_watches, headcount_timers, headcount_changes, headcount_change_days, headcount_webhooks;

-- One row.
CREATE TABLE headcount_feed (
    one         boolean PRIMARY KEY DEFAULT true CHECK (one),
    revision    bigint NOT NULL DEFAULT 0,      -- of headcount_watches; 0: nothing was ever watched
    incarnation text NOT NULL DEFAULT '',       -- of the cluster whose watches those are
    bucket      bigint NOT NULL DEFAULT 1,      -- its width
    horizon     bigint NOT NULL DEFAULT 0,      -- this database has all writes from before it
    head        bigint NOT NULL DEFAULT 0,      -- the number of the latest event
    head_stamp  bigint NOT NULL DEFAULT 0,
    tail        bigint NOT NULL DEFAULT 0,      -- that of the last one which is no longer kept
    tail_stamp  bigint NOT NULL DEFAULT 0,
    tail_is_gap boolean NOT NULL DEFAULT false,
    purged      bigint NOT NULL DEFAULT 0       -- that of the last erasure which has lost its ID
);
INSERT INTO headcount_feed DEFAULT VALUES;

CREATE TABLE headcount_watches (
    number  integer GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
    segment text COLLATE "C" UNIQUE,    -- NULL: it has ended, and its timers are being deleted
    since   bigint NOT NULL,            -- the beginning of a bucket
    seeding text COLLATE "C" DEFAULT '' -- members after this ID may lack their timers; NULL: none does
);

-- The members of watched segments, as readers of the feed know them.
CREATE TABLE headcount_timers (
    due   bigint NOT NULL, -- not after the expiry; 0: no member, whatever the seeding finds
    watch integer NOT NULL,
    id    text COLLATE "C" NOT NULL,
    PRIMARY KEY (id, watch)
);
-- The condition always holds. It keeps a lookup by key off this index while statistics are stale.
CREATE INDEX headcount_timers_due ON headcount_timers (watch, due) WHERE due >= 0;

CREATE TABLE headcount_changes (
    number  bigint PRIMARY KEY, -- without holes, in the order of the commits
    stamp   bigint NOT NULL,    -- it grows, also across a restore, which hands out numbers again
    stored  bigint NOT NULL,    -- by the cluster's time
    at      bigint NOT NULL,
    id      text COLLATE "C",   -- NULL: purged
    segment text COLLATE "C" NOT NULL,
    what    text NOT NULL       -- entered, erased, or the reason for leaving
);
CREATE INDEX headcount_changes_id ON headcount_changes (id);
CREATE INDEX headcount_changes_erased ON headcount_changes (number) WHERE what = 'erased' AND id IS NOT NULL;

CREATE TABLE headcount_change_days (
    segment text COLLATE "C" NOT NULL,
    at      bigint NOT NULL,
    entries bigint NOT NULL,
    exits   bigint NOT NULL,
    PRIMARY KEY (segment, at)
);

CREATE TABLE headcount_webhooks (
    name  text PRIMARY KEY,
    after text NOT NULL
);

-- It also fences a flush that does not know which segments are watched.
CREATE FUNCTION headcount_advance(of_incarnation text, of_shard integer, was bigint, becomes bigint, watches bigint)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    UPDATE headcount_cursor SET index = becomes, updated_at = now()
    WHERE incarnation = of_incarnation AND shard = of_shard AND index = was;
    IF NOT FOUND THEN
        RAISE EXCEPTION 'headcount: the cursor of shard % is no longer at %', of_shard, was USING ERRCODE = 'ZHC01';
    END IF;
    IF watches <> (SELECT revision FROM headcount_feed) THEN
        RAISE EXCEPTION 'headcount: other segments are watched now' USING ERRCODE = 'ZHC01';
    END IF;
END $$;

CREATE OR REPLACE FUNCTION headcount_advance(of_incarnation text, of_shard integer, was bigint, becomes bigint)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    PERFORM headcount_advance(of_incarnation, of_shard, was, becomes, 0);
END $$;

-- The expiry of a membership's row, if it has one. With a plain comparison of the segment, stale statistics would have
-- the whole segment read by the other index. It returns a set so that PostgreSQL inlines it.
CREATE FUNCTION headcount_expiry(text, text) RETURNS SETOF bigint LANGUAGE sql STABLE AS $$
    SELECT floor(greatest(0, least(date_part('epoch', expired_segment), 253402300799)))::bigint FROM users
    WHERE id = $1 AND (id, segment) >= ($1, $2) AND (id, segment) <= ($1, $2)
$$;

CREATE FUNCTION headcount_stamp(after bigint) RETURNS bigint LANGUAGE sql STABLE AS $$
    SELECT greatest(after + 1, (date_part('epoch', statement_timestamp()) * 1e6)::bigint)
$$;

-- Whoever writes events or timers holds this lock until the commit. Unlike that of a row, it is given in turn.
CREATE FUNCTION headcount_lock_feed() RETURNS headcount_feed LANGUAGE sql SET lock_timeout = 0 AS $$
    SELECT pg_advisory_xact_lock('headcount_feed'::regclass::integer, 0);
    TABLE headcount_feed
$$;

-- Appends events and sets timers, for writes from a time on. An event with a guard, which is the number of its watch,
-- is left out if the user's timer has gone off since it was read.
CREATE FUNCTION headcount_record(now bigint, earliest bigint,
    ids text[], segments text[], whats text[], ats bigint[], guards bigint[],
    timer_ids text[], watches bigint[], dues bigint[])
RETURNS void LANGUAGE plpgsql
SET jit = off SET enable_seqscan = off SET enable_hashjoin = off SET enable_mergejoin = off AS $$
DECLARE
    feed     headcount_feed := headcount_lock_feed();
    stamped  bigint := headcount_stamp(feed.head_stamp);
    unseeded bigint[] := ARRAY(SELECT number FROM headcount_watches WHERE seeding IS NOT NULL);
BEGIN
    IF earliest < feed.horizon THEN
        RAISE EXCEPTION 'headcount: expiries have overtaken this flush' USING ERRCODE = 'ZHC01';
    END IF;

    WITH added AS (
        INSERT INTO headcount_changes
        SELECT feed.head + row_number() OVER (ORDER BY e.place), stamped, now, e.at, e.id, e.segment, e.what
        FROM unnest(ids, segments, whats, ats, guards) WITH ORDINALITY AS e (id, segment, what, at, guard, place)
        WHERE coalesce(e.guard, 0) = 0 OR e.guard = ANY (unseeded)
           OR (SELECT true FROM headcount_timers AS t WHERE t.id = e.id AND t.watch = e.guard)
        RETURNING segment, at, what
    ), counted AS (
        INSERT INTO headcount_change_days AS d
        SELECT segment, at - at % 86400, count(*) FILTER (WHERE what = 'entered'), count(*) FILTER (WHERE what <> 'entered')
        FROM added WHERE what <> 'erased' GROUP BY 1, 2
        ON CONFLICT (segment, at) DO UPDATE SET entries = d.entries + excluded.entries, exits = d.exits + excluded.exits
    )
    UPDATE headcount_feed SET head = head + (SELECT count(*) FROM added), head_stamp = stamped WHERE EXISTS (TABLE added);

    WITH k AS (
        SELECT *, due > 0 OR watch = ANY (unseeded) AS stays FROM unnest(dues, watches, timer_ids) AS k (due, watch, id)
    ), ended AS (
        DELETE FROM headcount_timers WHERE ctid = ANY (ARRAY(
            SELECT (SELECT ctid FROM headcount_timers AS t WHERE t.id = k.id AND t.watch = k.watch) FROM k WHERE NOT stays))
    )
    INSERT INTO headcount_timers SELECT due, watch, id FROM k WHERE stays
    ON CONFLICT (id, watch) DO UPDATE SET due = excluded.due;
END $$;

-- Checks timers that are due before the horizon: each either goes off or moves to its row's expiry. It returns how many.
CREATE FUNCTION headcount_expire(timers_max integer, now bigint) RETURNS bigint LANGUAGE plpgsql
SET jit = off SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE
    feed        headcount_feed;
    ended       bigint := (SELECT horizon - horizon % bucket FROM headcount_feed);
    due_ids     text[];
    due_watches integer[];
    r           record;
BEGIN
    -- No flush is to wait for the search, which passes dead rows while a snapshot is open, or for the reads from disk.
    SELECT array_agg(id), array_agg(watch) INTO due_ids, due_watches FROM (
        SELECT t.id, t.watch, w.segment FROM headcount_watches AS w,
        LATERAL (SELECT * FROM headcount_timers WHERE watch = w.number AND due >= 0 AND due <= ended ORDER BY due LIMIT timers_max) AS t
        WHERE w.segment IS NOT NULL AND w.seeding IS NULL LIMIT timers_max
    ) AS t HAVING count((SELECT * FROM headcount_expiry(t.id, t.segment))) >= 0;
    IF due_ids IS NULL THEN
        RETURN 0;
    END IF;

    feed := headcount_lock_feed();
    WITH checked AS MATERIALIZED (
        SELECT k.*, w.segment, CASE t.due WHEN 0 THEN 0 ELSE greatest(t.due, (SELECT * FROM headcount_expiry(k.id, w.segment))) END AS expiry
        FROM unnest(due_ids, due_watches) AS k (id, watch) JOIN headcount_watches AS w ON w.number = k.watch,
        LATERAL (SELECT due FROM headcount_timers WHERE id = k.id AND watch = k.watch LIMIT 1) AS t
        WHERE t.due <= ended AND w.segment IS NOT NULL
    )
    SELECT * INTO r FROM
        (SELECT array_agg(id) AS ids, array_agg(segment) AS segments, array_agg('expired'::text) AS whats,
                array_agg((expiry + feed.bucket - 1) / feed.bucket * feed.bucket) AS ats
         FROM checked WHERE expiry BETWEEN 1 AND ended) AS events,
        (SELECT array_agg(id) AS timer_ids, array_agg(watch::bigint) AS watches,
                array_agg(CASE WHEN expiry > ended THEN expiry ELSE 0 END) AS dues
         FROM checked) AS timers;
    PERFORM headcount_record(now, NULL, r.ids, r.segments, r.whats, r.ats, NULL, r.timer_ids, r.watches, r.dues);
    RETURN cardinality(due_ids);
END $$;

-- Gives timers to those of some users who were members when a watch began, and moves its seeding by compare-and-set.
CREATE FUNCTION headcount_seed(of_watch integer, was text, ids text[]) RETURNS boolean LANGUAGE plpgsql
SET jit = off SET enable_seqscan = off AS $$
DECLARE
    w headcount_watches;
BEGIN
    -- No flush is to wait for the reads from disk.
    PERFORM (SELECT * FROM headcount_expiry(k.id, segment)) FROM headcount_watches, unnest(ids) AS k (id) WHERE number = of_watch;
    PERFORM headcount_lock_feed();
    UPDATE headcount_watches SET seeding = ids[cardinality(ids)] WHERE number = of_watch AND seeding = was RETURNING * INTO w;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    WITH k AS MATERIALIZED (
        SELECT k.id, (SELECT * FROM headcount_expiry(k.id, w.segment)) AS expiry
        FROM unnest(ids) AS k (id)
    )
    INSERT INTO headcount_timers SELECT expiry, of_watch, id FROM k WHERE expiry > w.since ON CONFLICT DO NOTHING;
    RETURN true;
END $$;

-- Every flush reads this, also with a role that knows nothing of the feed. It has only counters.
GRANT SELECT ON headcount_feed TO PUBLIC;

-- Whoever moves the cursors is a node.
DO $$ DECLARE who text; BEGIN
    FOR who IN
        SELECT DISTINCT a.grantee::regrole::text
        FROM pg_class AS c, aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) AS a
        WHERE c.oid = 'headcount_cursor'::regclass AND a.privilege_type = 'UPDATE' AND a.grantee <> 0
    LOOP
        EXECUTE format('GRANT SELECT, INSERT, UPDATE, DELETE ON headcount_feed, headcount_watches, headcount_timers,
            headcount_changes, headcount_change_days, headcount_webhooks TO %s', who);
        EXECUTE format('GRANT EXECUTE ON FUNCTION headcount_advance(text, integer, bigint, bigint, bigint), headcount_expiry,
            headcount_stamp, headcount_lock_feed, headcount_record, headcount_expire, headcount_seed TO %s', who);
    END LOOP;
END $$;
