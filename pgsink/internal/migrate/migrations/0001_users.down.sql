DROP TABLE users;
DROP FUNCTION IF EXISTS headcount_expires_by;
