/** The names of the user's own secrets. A value can be set, but never read. */
import type { JSX } from "preact";
import type { SecretsReport } from "../../../frameworks/services/api/pages.ts";
import { Action } from "../../components/action.tsx";
import { FrameworkState } from "../../components/framework-state.tsx";
import { LocalList } from "../../components/list.tsx";
import { Card, Page } from "../../components/page.tsx";
import { Empty } from "../../components/states.tsx";
import type { Column } from "../../components/table.tsx";
import { commandFramework, pathSegment, readFramework } from "../../data/framework-api.ts";
import { useLive } from "../../data/use-live.ts";

export function SecretsPage(): JSX.Element {
  const loaded = useLive(
    (signal) => readFramework<SecretsReport>("services", "pages/secrets", signal),
    [],
  );
  const permitted = loaded.data?.mayChange === true;
  const columns: readonly Column<string>[] = [
    { header: "Name", cell: (name) => <code class="reason">{name}</code> },
    {
      header: "Action",
      hideHeader: true,
      align: "right",
      cell: (name) => <SetSecret name={name} permitted={permitted} />,
    },
  ];
  return (
    <Page
      title="Secrets"
      description="Values that only your own services and jobs can use."
      actions={<SetSecret permitted={permitted} />}
    >
      <FrameworkState name="services" live={loaded}>
        {(live) => (
          <Card flush>
            <LocalList
              label="secrets"
              live={{ ...live, data: live.data?.names }}
              columns={columns}
              rowKey={(name) => name}
              searchIn={(name) => [name]}
              empty={<Empty icon="lock" title="No secrets" />}
            />
          </Card>
        )}
      </FrameworkState>
    </Page>
  );
}

function SetSecret({
  name,
  permitted,
}: {
  readonly name?: string;
  readonly permitted: boolean;
}): JSX.Element {
  const isNew = name === undefined;
  const run = async (fields: FormData): Promise<string> => {
    const chosen = name ?? (fields.get("name") as string).trim();
    // As on the command line, one final line break is dropped.
    const value = (fields.get("value") as string).replace(/\r?\n$/, "");
    await commandFramework("services", "PUT", `secrets/${pathSegment(chosen)}`, {}, value);
    return `The secret ${chosen} is stored.`;
  };
  return (
    <Action
      label={isNew ? "Set secret" : "Replace"}
      title={isNew ? "Set a secret" : `Replace ${name}?`}
      permitted={permitted}
      primary={isNew}
      small={!isNew}
      run={run}
    >
      {isNew && (
        <label class="field">
          Name
          <input name="name" required maxLength={200} autocomplete="off" autocapitalize="off" />
        </label>
      )}
      <label class="field">
        Value
        <textarea
          class="mono"
          name="value"
          required
          rows={4}
          autocomplete="off"
          autocapitalize="off"
          spellcheck={false}
        />
      </label>
      <p>
        This replaces any value of the same name. Running instances get it when they are restarted.
      </p>
    </Action>
  );
}
