CREATE INDEX IF NOT EXISTS users_segment ON users (segment, expired_segment);
DROP INDEX IF EXISTS users_segment_day;
