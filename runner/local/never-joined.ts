import { configError, type MurmurError } from '../../src/support/errors.ts';

export const JOIN_HINT = 'the script must call murmuration.join() in Python, or joinSwarm() in TypeScript';

export function neverJoined(who: string): MurmurError {
  const problem = `${who} exited without joining the swarm`;
  return configError('command', problem, JOIN_HINT);
}
