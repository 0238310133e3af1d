DO $$ BEGIN
    IF EXISTS (SELECT FROM headcount_drafts WHERE expiries IS NOT NULL) OR EXISTS (SELECT FROM headcount_cursor WHERE index < 0 AND aside IS NOT NULL) THEN
        RAISE EXCEPTION 'a list is being imported, emptied or replaced: let the nodes finish that, and remove the drafts that are left';
    END IF;
END $$;
DROP TABLE headcount_drafts;
ALTER TABLE headcount_cursor DROP COLUMN aside;
