/** Failures of masters and etcd members, with and without drills. The tests share one cluster, because starting it takes longer than most of them. */
import "./faults/drills.ts";
import "./faults/store.ts";
// These come last because they freeze masters, which delays the detection of their next crash (2.12).
import "./faults/masters.ts";
