import { InFlightLookahead } from './in-flight-lookahead.ts';
import { AutoLookahead, type Lookahead, RecentLookahead, ResidualLookahead } from './lookahead.ts';
import type { Replica } from './replica.ts';

export function createLookahead(kind: 'auto' | 'recent' | 'in-flight' | number, replica: Replica): Lookahead {
  if (kind === 'in-flight') return new InFlightLookahead(replica);
  if (kind === 'auto') return new AutoLookahead(replica);
  return kind === 'recent' ? new RecentLookahead(replica) : new ResidualLookahead(replica, kind);
}
