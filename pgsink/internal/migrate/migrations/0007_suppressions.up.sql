-- The tables exist if an older dump was loaded over them. What they hold is still true.

-- The keys under which clusters have hashed suppressed users. They are apart from the
-- hashes so that they can have other privileges: with both, one can test whether an ID is
-- suppressed.
CREATE TABLE IF NOT EXISTS headcount_hash_keys (
    fingerprint bytea PRIMARY KEY, -- the first 8 bytes of the key's SHA-256
    hash_key    bytea NOT NULL
);

-- The users who must not be added again yet, without their IDs.
CREATE TABLE IF NOT EXISTS headcount_suppressions (
    fingerprint bytea NOT NULL,
    user_hash   bytea NOT NULL,
    until       timestamptz NOT NULL,
    PRIMARY KEY (fingerprint, user_hash)
);

DO $$ DECLARE who text; BEGIN
    -- Default privileges, such as those of analysts, are not meant for the keys.
    FOR who IN
        SELECT DISTINCT CASE a.grantee WHEN 0 THEN 'PUBLIC' ELSE a.grantee::regrole::text END
        FROM pg_class AS c, aclexplode(c.relacl) AS a
        WHERE c.oid = 'headcount_hash_keys'::regclass AND a.grantee <> c.relowner
    LOOP
        EXECUTE format('REVOKE ALL ON headcount_hash_keys FROM %s', who);
    END LOOP;

    -- Whoever moves the cursors is a node, and its copy would stop without these privileges.
    -- A table on which nothing was granted has no list, and only its owner may.
    FOR who IN
        SELECT DISTINCT a.grantee::regrole::text
        FROM pg_class AS c, aclexplode(coalesce(c.relacl, acldefault('r', c.relowner))) AS a
        WHERE c.oid = 'headcount_cursor'::regclass AND a.privilege_type = 'UPDATE' AND a.grantee <> 0
    LOOP
        EXECUTE format('GRANT SELECT, INSERT ON headcount_hash_keys TO %s', who);
        EXECUTE format('GRANT SELECT, INSERT, UPDATE, DELETE ON headcount_suppressions TO %s', who);
    END LOOP;
END $$;
