-- The keys under which clusters have hashed suppressed users. They are apart from the
-- hashes so that they can have other privileges: with both, one can test whether an ID is
-- suppressed.
CREATE TABLE headcount_hash_keys (
    fingerprint bytea PRIMARY KEY, -- the first 8 bytes of the key's SHA-256
    hash_key    bytea NOT NULL
);

-- The users who must not be added again yet, without their IDs.
CREATE TABLE headcount_suppressions (
    fingerprint bytea NOT NULL,
    user_hash   bytea NOT NULL,
    until       timestamptz NOT NULL,
    PRIMARY KEY (fingerprint, user_hash)
);

-- Whoever moves the cursors is a node, and its copy would stop without these privileges.
DO $$ DECLARE node text; BEGIN
    FOR node IN
        SELECT DISTINCT a.grantee::regrole::text FROM pg_class AS c, aclexplode(c.relacl) AS a
        WHERE c.oid = 'headcount_cursor'::regclass AND a.privilege_type = 'UPDATE' AND a.grantee <> 0
    LOOP
        EXECUTE format('GRANT SELECT, INSERT, UPDATE, DELETE ON headcount_hash_keys, headcount_suppressions TO %s', node);
    END LOOP;
END $$;
