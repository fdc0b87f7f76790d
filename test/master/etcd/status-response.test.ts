/** Compares our decoder of etcd's status with that of etcd3. */
import assert from "node:assert/strict";
import test from "ava";
import * as fc from "fast-check";
import { openEtcd } from "../../../src/master/etcd/endpoint.ts";
import { decodeStatusResponse } from "../../../src/master/etcd/status-response.ts";
import { runs } from "../../support/property-runs.ts";

// The client connects only when it is called.
const etcd = openEtcd("http://127.0.0.1:1", undefined);
const { Status } = etcd.pool.hosts[0].getServiceClient("Maintenance").constructor.service;
etcd.close();

const partial = (fields) => fc.record(fields, { requiredKeys: [], noNullPrototype: true });
const few = (item) => fc.array(item, { maxLength: 3 });
const flag = fc.boolean();
const int64 = fc.oneof(fc.nat(), fc.maxSafeInteger(), fc.bigInt(-(2n ** 63n), 2n ** 63n - 1n).map(String));
const uint64 = fc.bigInt(0n, 2n ** 64n - 1n).map(String);
const header = partial({ cluster_id: uint64, member_id: uint64, revision: int64, raft_term: uint64 });

test("a status response has the same values as from etcd3, and the quota of etcd 3.6", async (t) => {
  const raft = { leader: uint64, raftTerm: uint64, raftAppliedIndex: uint64 };
  const used = { header, version: fc.string(), dbSize: int64, dbSizeInUse: int64, isLearner: flag, ...raft };
  const quotas = { "0": "", "4294967296": "608080808010", "-1": "60ffffffffffffffffff01" };
  const statuses = partial({ ...used, raftIndex: uint64, errors: few(fc.string()) });
  await fc.assert(
    fc.property(statuses, fc.constantFrom(...Object.entries(quotas)), (status, [dbSizeQuota, field]) => {
      const input = Buffer.concat([Status.responseSerialize(status), Buffer.from(field, "hex")]);
      const expected = Object.entries(Status.responseDeserialize(input)).filter(([name]) => name in used);
      assert.deepEqual(decodeStatusResponse(input), { ...Object.fromEntries(expected), dbSizeQuota });
    }),
    runs(100),
  );
  t.pass();
});
