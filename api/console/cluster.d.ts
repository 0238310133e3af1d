// What the page reads of the reply to GET /cluster. api/openapi.json describes all of it.
declare namespace Cluster {
  interface Status {
    cluster: { name: string; incarnation: string; leader: string };
    answeredBy: string;
    findings: Finding[];
    nodes: Node[];
    shards: Shard[];
    tick: { last: number; next: number };
    copy?: { state: string; catchUpSeconds?: number; outboxUsed?: number; outboxFullSeconds?: number };
  }

  interface Finding {
    code: string;
    severity: string;
    node?: string;
    shards?: number[];
    since: number;
    message: string;
    advice: string;
    dismissible?: boolean;
    cause?: string;
  }

  interface Node {
    id: string;
    http: string;
    state: string;
    zone?: string;
    release?: string;
    alive: boolean;
    drained?: boolean;
    notReady?: string[];
    backup?: { at: number };
    vitals?: Vitals;
  }

  interface Vitals {
    writesPerSecond: number;
    commit?: { medianMs: number; p99Ms: number };
    memory: { membershipsBytes: number; budgetBytes?: number; processBytes?: number; limitBytes?: number };
    disk?: { freeBytes: number; sizeBytes: number };
    postgres?: { rows: number; seconds: number };
  }

  interface Shard {
    shard: number;
    leader: string;
    replicas: Replica[];
    voters: string[];
    arriving?: string[];
    departing?: string[];
    new?: boolean;
    splitting?: boolean;
    outboxRows: number;
    outboxOldestSeconds: number;
    postgresFailure?: string;
    postgresWait?: string;
  }

  interface Replica {
    node: string;
    role: string;
    lag: number;
    memberships: number;
  }
}
