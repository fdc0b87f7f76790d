import test from "ava";
import { statusView } from "../../../../src/core/views/records.ts";
import { Scenario } from "../kit/scenario.ts";
import { confirmedAgent } from "../kit/scenes.ts";

test("the status counts the warnings of confirmed agents until they are withdrawn or the agent disconnects", (t) => {
  const s = new Scenario();
  const [a, b] = [confirmedAgent(s, "a"), confirmedAgent(s, "b")];
  confirmedAgent(s, "c");
  const pong = ({ session }, warnings) => s.step({ kind: "agentPong", session, sequence: 0, ...warnings });
  const shown = () => {
    const { warnings, jwtWarning } = statusView(s.tables, s.state, false);
    return [...warnings, jwtWarning];
  };
  for (const agent of [a, b]) pong(agent, { certificateDoubt: "expires today", acceptsAnyIssuer: true });
  t.deepEqual(shown(), [
    "agents with an expiring certificate: 2, such as a: expires today",
    "agents that accept JWTs of any issuer: 2, such as a: set --jwt-issuer",
  ]);
  pong(a, {});
  t.regex(shown().join("\n"), /certificate: 1, such as b.*\n.*issuer: 1, such as b/);
  b.disconnect();
  t.deepEqual(shown(), [undefined]);
});
