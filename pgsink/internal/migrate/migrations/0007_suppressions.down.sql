DROP TABLE headcount_suppressions, headcount_hash_keys;
