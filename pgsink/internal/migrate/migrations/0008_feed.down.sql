DROP FUNCTION headcount_seed, headcount_expire, headcount_record, headcount_lock_feed, headcount_stamp, headcount_expiry,
    headcount_advance(text, integer, bigint, bigint, bigint);
DROP FUNCTION IF EXISTS headcount_held;
DROP TABLE headcount_feed, headcount_watches, headcount_timers, headcount_changes, headcount_change_days, headcount_webhooks;

CREATE OR REPLACE FUNCTION headcount_advance(of_incarnation text, of_shard integer, was bigint, becomes bigint)
RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    UPDATE headcount_cursor SET index = becomes, updated_at = now()
    WHERE incarnation = of_incarnation AND shard = of_shard AND index = was;
    IF NOT FOUND THEN
        RAISE EXCEPTION 'headcount: the cursor of shard % is no longer at %', of_shard, was
            USING ERRCODE = 'ZHC01';
    END IF;
END $$;
