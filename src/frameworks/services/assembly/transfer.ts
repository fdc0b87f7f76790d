/** The endpoint of `mesarch service transfer`. With `prepare`, it only copies the secrets and the uploaded images. */
import { asAuthor, authorOf } from "../../../core/model/access/holder.ts";
import { isUploadedImage, uploadedDigestOf } from "../../../core/model/images/uploaded-images.ts";
import type { Owner } from "../../../sdk/index.ts";
import type { ChangeDescription } from "../../common/change-history.ts";
import { Field } from "../../common/documents/field.ts";
import { parseDocumentInSteps } from "../../common/documents/parse.ts";
import { json, type Routes } from "../../common/routes.ts";
import type { Steps } from "../../common/steps.ts";
import { authorizeTransfer, newOwnerIn } from "../../common/transfers.ts";
import { inTurns, takeTurn } from "../../common/turns.ts";
import { flag } from "../api/requests.ts";
import { resolveId } from "../definitions/ids.ts";
import { copyImages } from "../features/images/copy-images.ts";
import type { ImagesContext } from "../features/images/endpoints.ts";
import { imageReferencesOf } from "../definitions/image-references.ts";
import { launchRequestOf } from "../launch/task-info.ts";
import { copySecrets, type OwnedName, planTransfer, transfer } from "../machine/commands/transfer.ts";
import { secretName } from "../machine/records.ts";
import { currentVersion, type State } from "../machine/state.ts";
import { recordedInSteps } from "../recorded.ts";

/** The body of the request: what the project's jobs use. */
export type JobNeeds = Readonly<Record<"secrets" | "images", readonly OwnedName[]>>;

export interface TransferReport {
  /** The new owner of each service that had another one. */
  readonly services: Readonly<Record<string, Owner>>;
  /** The names of the secrets that the new owner lacked. */
  readonly secrets: readonly string[];
  readonly deploymentId?: string | undefined;
}

const MAX_NEEDS = 10_000;

export const transferRoutes: Routes<ImagesContext> = {
  "POST /mesarch/v1/transfer-project/*": async (context, request, name) => {
    const [{ machine }, { user }, to] = [context.services, request, await newOwnerIn(request)];
    const needs = readNeeds(new Field(await inTurns(parseDocumentInSteps(request.body))));
    const wanted = { id: resolveId(name), to, secrets: needs.secrets.map((each) => ({ ...each, name: secretName(each.name) })) };
    const plan = await machine.commandInSteps((state) => planTransfer(state, wanted));
    const [isDryRun, isPreparation] = [flag(request, "dryRun"), flag(request, "prepare")];
    const reservedFor = isDryRun || isPreparation ? [] : plan.reservedFor;
    const owners = new Map<string, Owner>();
    for (const { app, owner } of plan.services.map((each) => ({ app: currentVersion(each).app, owner: each.record.owner }))) {
      await takeTurn();
      owners.set(app.id, await authorizeTransfer(user, app.id, { ...launchRequestOf(app), owner, transfer: { to, reservedFor } }));
    }
    const report: TransferReport = { services: Object.fromEntries(owners), secrets: [...plan.secrets.keys()] };
    if (isDryRun) return json(report);
    const references = plan.services.flatMap((service) =>
      imageReferencesOf(currentVersion(service).app).map((reference) => ({ owner: service.record.owner.principal, name: reference })),
    );
    const uploaded = [...references, ...needs.images].filter((each) => isUploadedImage(each.name));
    const images = uploaded.map(({ owner, name: reference }) => ({ owner, digest: uploadedDigestOf(reference) ?? "" }));
    if (context.uploads !== undefined) await copyImages(context.uploads, images, to, wanted.id);
    function* onSecrets(state: State): Steps<ChangeDescription[]> {
      const { secrets } = yield* planTransfer(state, wanted);
      return Array.from(secrets.keys(), (subject) => ({ action: "secret.set", subject, owner: to }));
    }
    // Both owners get an entry.
    function* onTransfer(state: State): Steps<ChangeDescription[]> {
      const ofServices = plan.services.flatMap(({ record }) =>
        [record.owner.principal, to].map((owner) => ({ action: "service.transfer", subject: record.id, owner })),
      );
      return [...(yield* onSecrets(state)), ...ofServices];
    }
    if (isPreparation)
      return machine
        .commandInSteps(
          recordedInSteps(onSecrets, (state) => copySecrets(state, wanted)),
          true,
        )
        .then(() => json(report));
    const options = { owners, isAdmin: true, author: authorOf(user), caller: asAuthor(user), trace: context.trace };
    const { deploymentId } = await machine.commandInSteps(
      recordedInSteps(onTransfer, (state) => transfer(state, wanted, reservedFor, options)),
      true,
    );
    return json({ ...report, deploymentId });
  },
};

function readNeeds(body: Field): JobNeeds {
  const read = (entry: Field): OwnedName =>
    entry.object((fields) => ({ owner: fields.get("owner")?.string() ?? "", name: fields.require("name").string() }));
  return body.object((fields) => ({
    secrets: fields.get("secrets")?.list(MAX_NEEDS).map(read) ?? [],
    images: fields.get("images")?.list(MAX_NEEDS).map(read) ?? [],
  }));
}
