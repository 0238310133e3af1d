-- Does a statement for one row after the other, and returns those that fail, by their
-- place from 1, and why. The others stay done. Names come as bytes: they may be what is
-- refused.
CREATE FUNCTION headcount_one_by_one(statement text, ids bytea[], segments bytea[], expiries bigint[])
RETURNS TABLE (place integer, state text, message text, detail text) LANGUAGE plpgsql AS $$
BEGIN
    FOR i IN 1 .. cardinality(ids) LOOP
        BEGIN
            EXECUTE statement USING
                ARRAY[convert_from(ids[i], 'UTF8')], ARRAY[convert_from(segments[i], 'UTF8')], ARRAY[expiries[i]];
        EXCEPTION WHEN OTHERS THEN -- but not a statement's time-out
            GET STACKED DIAGNOSTICS state = RETURNED_SQLSTATE, message = MESSAGE_TEXT, detail = PG_EXCEPTION_DETAIL;
            place := i;
            RETURN NEXT;
        END;
    END LOOP;
END $$;
