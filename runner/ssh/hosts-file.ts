import { isIPv6 } from 'node:net';
import { configError, type MurmurError } from '../../src/support/errors.ts';

interface HostLine {
  readonly name: string;
  /** The number of peers that the host can run, or null if the line gives none. */
  readonly slots: number | null;
}

/** `[ssh://][user@]host[:number]`. A leading dash is excluded, since ssh would read it as an option. */
const HOST = /^(ssh:\/\/)?(?:(\w[\w.@%-]*)@)?(?:\[([^\]]+)\]|(\w[\w.%-]*)|([^@]*:[^@]*:[^@]*))(?::(\d{1,5}))?$/;
const USER = /^\w[\w.@%-]*$/;
const SSH_PORT = 22;
const MAX_PORT = 65_535;
const MAX_SLOTS = 9_999;
/** In `host:N`, N is a slot count up to `MAX_PLAIN_SLOTS`, and a port from `MIN_PLAIN_PORT` upward. */
const MAX_PLAIN_SLOTS = 256;
const MIN_PLAIN_PORT = 1_024;
/** Maps the host settings that Open MPI and MPICH accept to their names here. */
const SETTINGS = new Map([
  ['slots', 'slots'],
  ['cpu', 'slots'],
  ['count', 'slots'],
  ['port', 'port'],
  ['user', 'user'],
  ['username', 'user'],
]);

/**
 * Returns the host of each peer as `[user@]host[:port]`, from a host file of Open MPI, MPICH or PBS: `host`,
 * `user@host:2222`, `host:4`, or `host slots=4 port=2222 username=me`. If no line has a slot count, the peers are
 * spread evenly. Without a number of peers, all slots are used. Throws CONFIG_INVALID.
 */
export function hostsOfPeers(text: string, file: string, wanted?: number): string[] {
  const lines = text.split(/\r\n|\r|\n/).flatMap((line, index) => readLine(line, `line ${index + 1} of ${file}`));
  if (lines.length === 0) throw unusable(`${file} lists no hosts`, 'write one host per line');
  const names = [...new Set(lines.map(({ name }) => name))];
  const hasSlotCounts = names.length < lines.length || lines.some(({ slots }) => slots !== null);
  const roomOf = (name: string) =>
    lines.filter((line) => line.name === name).reduce((sum, { slots }) => sum + (slots ?? 1), 0);
  const room = names.reduce((sum, name) => sum + roomOf(name), 0);
  const peers = wanted ?? Math.max(1, room);
  const evenly = (index: number) => Math.max(0, Math.ceil((peers - index) / names.length));
  const places = names.flatMap((name, index) => Array<string>(hasSlotCounts ? roomOf(name) : evenly(index)).fill(name));
  if (places.length >= peers) return places.slice(0, peers);
  throw unusable(`${file} has slots for ${places.length} peers, but the run needs ${peers}`, 'add hosts or slots');
}

function readLine(line: string, where: string): HostLine[] {
  const words = line
    .replace(/#.*/, '')
    .replaceAll(/\s*=\s*/g, '=')
    .split(/\s+/)
    .filter((word) => word !== '');
  if (words.length === 0) return [];
  const refuse = (problem: string, hint: string) => unusable(`${where} ${problem}: ${line.trim().slice(0, 100)}`, hint);
  const [, scheme, login, bracketed, hostName, bareAddress, suffix] = HOST.exec(words[0]!) ?? [];
  const address = bracketed ?? bareAddress;
  const host = address !== undefined && isIPv6(address) ? address : hostName;
  if (host === undefined || !words.slice(1).every((word) => word.includes('='))) {
    throw refuse('is not a valid host', 'use a form such as node1 or me@node1 slots=4');
  }

  const settings = new Map<string, string>(login === undefined ? [] : [['user', login]]);
  const set = (name: string, value: string) => {
    if ((settings.get(name) ?? value) !== value) throw refuse(`gives two values for ${name}`, 'keep one');
    settings.set(name, value);
  };
  for (const word of words.slice(1)) {
    const key = word.slice(0, word.indexOf('=')).toLowerCase();
    const name = SETTINGS.get(key);
    // Other settings, such as `max_slots=8`, are ignored unless they seem to affect the login.
    if (name !== undefined) set(name, word.slice(key.length + 1));
    else if (/port|user|host/.test(key)) throw refuse(`has the unknown setting ${key}`, 'use port= or username=');
  }
  if (suffix !== undefined) {
    const meaning = scheme === undefined ? meaningOfSuffix(Number(suffix), settings) : 'port';
    if (meaning === null) throw refuse('is ambiguous', `write ${host} port=${suffix} or ${host} slots=${suffix}`);
    set(meaning, suffix);
  }

  const numberOf = (name: string, min: number, max: number) => {
    const text = settings.get(name);
    if (text === undefined) return null;
    if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
    throw refuse(`has an invalid value for ${name}`, `give a number from ${min} to ${max}`);
  };
  const user = settings.get('user');
  if (user !== undefined && !USER.test(user)) throw refuse('has an invalid user name', 'use a form such as me@node1');
  const port = numberOf('port', 1, MAX_PORT);
  const endpoint = port === null ? host : `${host === address ? `[${host}]` : host}:${port}`;
  return [{ name: user === undefined ? endpoint : `${user}@${endpoint}`, slots: numberOf('slots', 0, MAX_SLOTS) }];
}

/** MPICH writes `host:slots`, and most other tools write `host:port`. Returns null if either could be meant. */
function meaningOfSuffix(number: number, settings: ReadonlyMap<string, string>): 'slots' | 'port' | null {
  if (number >= MIN_PLAIN_PORT) return 'port';
  if (number <= MAX_PLAIN_SLOTS && number % 100 !== SSH_PORT) return 'slots';
  if (settings.has('port')) return Number(settings.get('port')) === number ? 'port' : 'slots';
  if (settings.has('slots')) return Number(settings.get('slots')) === number ? 'slots' : 'port';
  return number === SSH_PORT && settings.has('user') ? 'port' : null;
}

/** Splits a host from `hostsOfPeers` into an ssh destination and a port. */
export function splitPort(name: string): { destination: string; port: number | null } {
  const [, user = '', address, hostName, port] = /^(.*@)?(?:\[(.+)\]|([^:@]+)):(\d+)$/.exec(name) ?? [];
  if (port === undefined) return { destination: name, port: null };
  return { destination: `${user}${address ?? hostName}`, port: Number(port) };
}

function unusable(problem: string, hint: string): MurmurError {
  return configError('--hosts', problem, hint);
}
