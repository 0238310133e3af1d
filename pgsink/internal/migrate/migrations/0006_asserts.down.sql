-- The function stays: it does all that the one of version 5 did.
SELECT 1;
