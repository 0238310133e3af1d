-- For the users of a segment who have not expired, to the day. With the expiry itself in
-- it, each new row would have a place of its own somewhere in the index; those that
-- come in one day mostly expire in one day, and go where the last ones went. Where there
-- are many rows, somebody may have built it before, CONCURRENTLY; if that was cut off, it
-- has left an index that is of no use.
DO $$ BEGIN
    IF EXISTS (SELECT FROM pg_index WHERE indexrelid = to_regclass('users_segment_day') AND NOT indisvalid) THEN
        DROP INDEX users_segment_day;
    END IF;
END $$;
CREATE INDEX IF NOT EXISTS users_segment_day ON users (segment, ((expired_segment AT TIME ZONE 'UTC')::date));
DROP INDEX IF EXISTS users_segment;
