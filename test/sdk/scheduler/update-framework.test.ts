/** Updating offer constraints through the SDK, over each transport. */
import test from "ava";
import { connectScheduler } from "../../../src/sdk/index.ts";
import { RawAgent, Rig } from "../../hostile/rig.ts";
import { nextEvent } from "../../support/fakes/fake-session.ts";

for (const [name, addressOf] of [
  ["gRPC", (rig: Rig) => rig.address],
  ["HTTP", (rig: Rig) => `http://127.0.0.1:${rig.http}`],
] as const) {
  test(`${name}: an agent that offer constraints exclude is offered once the constraints are removed`, async (t) => {
    await using rig = await Rig.start({ warmUpRounds: 0 });
    const agent = new RawAgent(rig, "a");
    agent.greet();
    await agent.confirmed();
    const nowhere = { "*": [[{ of: "hostname", matches: "none" }]] } as const;
    await using session = await connectScheduler({ masters: addressOf(rig), framework: { name: "picky", offerConstraints: nowhere } });
    const offered = nextEvent(session, "offers");
    await session.revive();
    t.deepEqual(
      ((await rig.ask({ $case: "explainOffers", value: { frameworkId: session.frameworkId } })) as never)["answer"]["value"].explanations.map(
        ({ reason }) => reason,
      ),
      ["constraints"],
    );
    await session.update({ offerConstraints: {} });
    t.is((await offered).offers[0]!.agentId!.value, agent.agentId);
    await t.throwsAsync(session.update({ offerConstraints: { "*": [[{ attribute: "x", matches: "(" }]] } }), { code: "invalid" });
  });
}
