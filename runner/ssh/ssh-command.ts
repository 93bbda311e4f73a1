import { execFile } from 'node:child_process';
import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { splitPort } from './hosts-file.ts';

/** The time for a command that needs no connection, and for a DNS lookup. */
const LOCAL_TIMEOUT_MS = 5_000;

/**
 * Overrides for settings that suit an interactive login, as scp has them, by the version of OpenSSH that has introduced
 * each.
 */
const OVERRIDES: readonly (readonly [version: number, option: string])[] = [
  [0, 'RequestTTY=no'],
  [0, 'ClearAllForwardings=yes'],
  [0, 'PermitLocalCommand=no'],
  [0, 'ForwardX11=no'],
  [706, 'RemoteCommand=none'],
  [807, 'SessionType=default'],
  [807, 'StdinNull=no'],
  [807, 'ForkAfterAuthentication=no'],
];

const versions = new Map<string, Promise<number | null>>();

/** Returns the arguments of `sh` that run the command of `--ssh`, which is in shell syntax, with more arguments. */
export function shellArguments(ssh: string, args: readonly string[]): string[] {
  return ['-c', `exec ${ssh} "$@"`, 'sh', ...args];
}

/** Returns the options and the destination with which the command of `--ssh` connects to a host. */
export async function connectionArguments(ssh: string, host: string): Promise<string[]> {
  const { destination, port } = splitPort(host);
  const version = await openSshVersion(ssh);
  const overrides = OVERRIDES.flatMap(([since, option]) => (version !== null && version >= since ? `-o${option}` : []));
  // Another program gets exactly two arguments before the destination, because a wrapper may rely on that.
  return [...(port === null ? ['-o', 'BatchMode=yes'] : ['-oBatchMode=yes', `-p${port}`]), ...overrides, destination];
}

/** Returns the IP addresses at which ssh reaches a host. Behind NAT, the host does not know them. */
export async function sshAddressesOf(ssh: string, host: string): Promise<string[]> {
  const { destination } = splitPort(host);
  const settings = (await openSshVersion(ssh)) === null ? '' : await outputOf(ssh, ['-G', destination]);
  const name = /^hostname (.+)$/m.exec(settings)?.[1] ?? destination.split('@').at(-1)!;
  if (isIP(name)) return [name];
  // A wrapper or a jump host resolves the name in its own way.
  if (settings === '' || /^proxy(jump|command) (?!none$)/m.test(settings)) return [];
  const found = lookup(name, { all: true }).catch(() => []);
  return (await Promise.race([found, delay(LOCAL_TIMEOUT_MS, [], { ref: false })])).map(({ address }) => address);
}

/** Returns 902 for OpenSSH 9.2, and null for another program. */
function openSshVersion(ssh: string): Promise<number | null> {
  const ask = async () => {
    const output = /(^|[\s/])ssh(\.exe)?['"]?(\s|$)/.test(ssh) ? await outputOf(ssh, ['-V']) : '';
    const [, major, minor] = /OpenSSH_\D*(\d+)\.(\d+)/.exec(output) ?? [];
    return major === undefined ? null : 100 * Number(major) + Number(minor);
  };
  return versions.getOrInsertComputed(ssh, ask);
}

function outputOf(ssh: string, args: readonly string[]): Promise<string> {
  return new Promise((resolve) => {
    const options = { timeout: LOCAL_TIMEOUT_MS, killSignal: 'SIGKILL' } as const;
    execFile('sh', shellArguments(ssh, args), options, (_, stdout, stderr) => resolve(stdout + stderr)).stdin?.end();
  });
}
