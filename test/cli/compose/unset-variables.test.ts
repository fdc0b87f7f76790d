import test from "ava";
import { translate } from "./project.ts";

const FORMS = ['{ URL: "db://app:${PASSWORD}@db", EXTRA: "${EXTRA}" }', '["URL=db://app:$PASSWORD@db", "EXTRA=$EXTRA"]'];

test("an unset variable is refused only if the deployed service would lose its value", (t) => {
  for (const form of FORMS) {
    const file = `services: { web: { image: a, environment: ${form} } }`;
    const deployed = [translate(file, { environment: { PASSWORD: "swordfish" } }).apps.web];
    const { message } = t.throws(() => translate(file, { deployed }));
    t.regex(message, /URL: the variable PASSWORD is not set, so the deployed service would lose its value/);
    t.notRegex(message, /EXTRA|swordfish/);
    t.is(translate(file, { deployed, environment: { PASSWORD: "" } }).apps.web.env.URL, "db://app:@db");
    t.is(translate(file, { deployed: [translate(file).apps.web] }).apps.web.env.EXTRA, "");
  }
});
