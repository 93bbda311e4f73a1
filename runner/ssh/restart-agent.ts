import { join } from 'node:path';
import { journalOf, type SshRecord } from '../launch/launch-record.ts';
import { reasonOf } from '../launch/remote-folder.ts';
import { withLock } from '../local/locks.ts';
import type { FollowedHost } from './followed-host.ts';
import { restartScript } from './host-scripts.ts';

/** Starts an agent in a folder that has lost its files. Only the original launcher has them. */
export type Reinstall = (host: FollowedHost) => Promise<void>;

interface Run {
  readonly folder: string;
  readonly record: SshRecord;
  readonly hosts: readonly FollowedHost[];
  readonly notify: (line: string) => void;
}

/** Starts a host's agent again after it has died, as in a reboot. The host is then followed again, or given up. */
export async function restartAgent(run: Run, host: FollowedHost, reinstall?: Reinstall): Promise<void> {
  const { name, folder, ready } = host;
  const giveUp = (reason: string) => {
    host.isGivenUp = true;
    run.notify(`the agent on ${name} is gone, and is not restarted because ${reason}`);
  };
  if (host.isDiskFull) return giveUp('its disk is full');
  // To attach is to ask for a restart.
  const limit = Math.max(ready!.maxRestarts, reinstall === undefined ? 1 : 0);
  if (host.restarts >= limit) return giveUp('--max-restarts is used up');
  run.notify(`the agent on ${name} is gone; restart ${host.restarts + 1} of ${limit}`);
  const restart = async () => {
    let refusal = null as string | null;
    const script = restartScript(folder.path, journalOf(run.record), host.mirroredBytes, host.agents);
    await folder.host.run(script, ({ kind }) => {
      refusal ??= kind;
    });
    if (refusal === 'stopped') return giveUp('the run has been stopped');
    if (refusal === 'platform') return giveUp('the host no longer has Node');
    if (refusal !== 'incomplete') return;
    if (reinstall === undefined) return giveUp(`${folder.path} has lost its files`);
    run.notify(`${folder.path} on ${name} has lost its files; sending them again`);
    await reinstall(host);
  };
  // Another process may be following the same run.
  await withLock(join(run.folder, `.restart-${run.hosts.indexOf(host)}`), restart).catch((error) =>
    run.notify(`cannot restart the agent on ${name} (${reasonOf(error)})`),
  );
  // A host that is still shutting down is followed until it returns.
  if (!folder.host.isUnreachable) host.restarts++;
  if (!host.isGivenUp) host.gone = null;
}
