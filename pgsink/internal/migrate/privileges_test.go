package migrate

import (
	"net/url"
	"strings"
	"testing"

	"headcount/internal/testenv/pgtest"
)

const (
	readsKeys = `SELECT has_table_privilege($1::name, 'headcount_hash_keys', 'SELECT')`
	executes  = `SELECT has_function_privilege($1::name, 'headcount_one_by_one(text, bytea[], bytea[], bigint[])', 'EXECUTE')`
)

func TestDefaultPrivilegesGiveNoKeyAndNoFunction(t *testing.T) {
	t.Parallel()
	admin, anon, copier := pgtest.NewDatabase(t), pgtest.UniqueName("anon_"), pgtest.UniqueName("copier_")
	exec := func(sql string) {
		pgtest.Exec(t, admin, strings.NewReplacer("anon", anon, "copier", copier).Replace(sql))
	}
	want := func(when, sql, role string, wanted bool) {
		t.Helper()
		if got := pgtest.Query[bool](t, admin, sql, role); got != wanted {
			t.Errorf("%s, for %s, %s is %v", when, role, sql, got)
		}
	}
	s := newSchema(t, admin)
	exec(`CREATE ROLE anon; CREATE ROLE copier LOGIN PASSWORD 'secret';
		ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT, INSERT, UPDATE, DELETE ON TABLES TO anon;
		ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT EXECUTE ON FUNCTIONS TO anon`)
	if err := s.Apply(pgtest.Soon(t), 0, Released); err != nil {
		t.Fatal(err)
	}
	exec(`GRANT SELECT, INSERT, UPDATE, DELETE ON users, headcount_cursor, quarantine TO copier; GRANT SELECT ON headcount_schema TO copier`)
	if err := s.Apply(pgtest.Soon(t), Released, Newest); err != nil {
		t.Fatal(err)
	}
	want("as release 0.6.0 leaves it", readsKeys, anon, true)

	restricted, err := url.Parse(admin)
	if err != nil {
		t.Fatal(err)
	}
	restricted.User = url.UserPassword(copier, "secret")
	for _, node := range []*Schema{newSchema(t, restricted.String()), s} {
		if err := node.Prepare(pgtest.Soon(t)); err != nil {
			t.Fatal(err)
		}
	}
	for _, sql := range []string{readsKeys, executes} {
		want("after the owner's node has started", sql, anon, false)
		want("after the owner's node has started", sql, copier, true)
	}
	want("after the owner's node has started", executes, "public", false)

	exec(`GRANT SELECT ON headcount_hash_keys TO anon`)
	if err := newSchema(t, admin).Prepare(pgtest.Soon(t)); err != nil {
		t.Fatal(err)
	}
	want("after a grant by name", readsKeys, anon, true)

	exec(`ALTER TABLE headcount_hash_keys RENAME TO dumped; CREATE TABLE headcount_hash_keys (LIKE dumped INCLUDING INDEXES);
		DO $$ BEGIN EXECUTE format('COMMENT ON TABLE headcount_hash_keys IS %L', obj_description('dumped'::regclass)); END $$`)
	if err := newSchema(t, admin).Prepare(pgtest.Soon(t)); err != nil {
		t.Fatal(err)
	}
	want("after a dump was restored", readsKeys, anon, false)
}

// The group has default privileges, and none of its nodes is connected while the function is closed.
func TestALaterLoginOfTheNodesGroupExecutesTheFunction(t *testing.T) {
	t.Parallel()
	admin, group := pgtest.NewDatabase(t), pgtest.UniqueName("nodes_")
	exec := func(sql string) { pgtest.Exec(t, admin, strings.ReplaceAll(sql, "nodes", group)) }
	exec(`CREATE ROLE nodes; CREATE ROLE nodes_1 LOGIN IN ROLE nodes; ALTER DEFAULT PRIVILEGES GRANT SELECT, INSERT, UPDATE, DELETE ON TABLES TO nodes`)
	if err := newSchema(t, admin).Prepare(pgtest.Soon(t)); err != nil {
		t.Fatal(err)
	}
	exec(`CREATE ROLE nodes_2 LOGIN IN ROLE nodes; DROP ROLE nodes_1`)
	if !pgtest.Query[bool](t, admin, executes, group+"_2") || pgtest.Query[bool](t, admin, executes, "public") {
		t.Error("the function is not the group's alone")
	}
}
