SET LOCAL lock_timeout = '2s'; -- all flushes and lists queue behind the next statement

-- The large changes of segments that a shard's other writes have overtaken: see pglayout.Aside.
ALTER TABLE headcount_cursor ADD COLUMN aside jsonb;

-- The members of large drafts, thousands to a row: see package drafts. The table exists if an older dump was loaded
-- over it. Its rows may stay, because appending them again changes no draft.
CREATE TABLE IF NOT EXISTS headcount_drafts (
    number   bigint PRIMARY KEY,        -- later rows of a user have greater ones
    segment  text COLLATE "C" NOT NULL, -- '': all drafts
    ids      text[] COLLATE "C",
    expiries bigint[]                   -- NULL: these users have left
);
ALTER TABLE headcount_drafts ALTER ids SET STORAGE EXTERNAL; -- compressing them would take longer than all else

-- The segments whose writes are set aside. It also works without the column, so a migration down leaves it.
CREATE OR REPLACE FUNCTION headcount_held() RETURNS text[] LANGUAGE sql SET jit = off AS $$
    SELECT ARRAY(SELECT jsonb_path_query(to_jsonb(c), '$.aside.jobs[*].titles[*]') #>> '{}'
                 FROM headcount_cursor AS c JOIN headcount_feed USING (incarnation) WHERE index < 0)
$$;

-- Handles the timers that are due, except those of held segments, and returns how many it has looked at.
CREATE OR REPLACE FUNCTION headcount_expire(timers_max integer, now bigint) RETURNS bigint LANGUAGE plpgsql
SET jit = off SET enable_seqscan = off SET enable_bitmapscan = off AS $$
DECLARE
    feed        headcount_feed;
    ended       bigint := (SELECT horizon - horizon % bucket FROM headcount_feed);
    held        text[] := headcount_held();
    due_ids     text[];
    due_watches integer[];
    r           record;
BEGIN
    -- No flush is to wait for the search, which passes dead rows while a snapshot is open, or for the reads from disk.
    SELECT array_agg(id), array_agg(watch) INTO due_ids, due_watches FROM (
        SELECT t.id, t.watch, w.segment FROM headcount_watches AS w,
        LATERAL (SELECT * FROM headcount_timers WHERE watch = w.number AND due >= 0 AND due <= ended ORDER BY due LIMIT timers_max) AS t
        WHERE w.segment IS NOT NULL AND w.seeding IS NULL AND w.segment <> ALL (held) LIMIT timers_max
    ) AS t HAVING count((SELECT * FROM headcount_expiry(t.id, t.segment))) >= 0;
    IF due_ids IS NULL THEN
        RETURN 0;
    END IF;

    feed := headcount_lock_feed();
    held := headcount_held();
    WITH checked AS MATERIALIZED (
        SELECT k.*, w.segment, CASE t.due WHEN 0 THEN 0 ELSE greatest(t.due, (SELECT * FROM headcount_expiry(k.id, w.segment))) END AS expiry
        FROM unnest(due_ids, due_watches) AS k (id, watch) JOIN headcount_watches AS w ON w.number = k.watch,
        LATERAL (SELECT due FROM headcount_timers WHERE id = k.id AND watch = k.watch LIMIT 1) AS t
        WHERE t.due <= ended AND w.segment IS NOT NULL AND w.segment <> ALL (held)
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

-- Whoever moves the cursors is a node.
DO $$ DECLARE who text; BEGIN
    FOR who IN
        SELECT DISTINCT a.grantee::regrole::text
        FROM pg_class AS c, aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) AS a
        WHERE c.oid = 'headcount_cursor'::regclass AND a.privilege_type = 'UPDATE' AND a.grantee <> 0
    LOOP
        EXECUTE format('GRANT SELECT, INSERT, UPDATE, DELETE ON headcount_drafts TO %s', who);
        EXECUTE format('GRANT EXECUTE ON FUNCTION headcount_held TO %s', who);
    END LOOP;
END $$;
