import type { ModelPart } from '../../../protocols/models/messages.ts';
import type { ModelChannels } from '../../../protocols/models/model-channels.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import type { Random } from '../../../src/support/random.ts';
import type { OwnModel } from './own-model.ts';

export interface MixerComponents {
  readonly model: Pick<OwnModel, 'values' | 'add' | 'part'>;
  readonly channels: Pick<ModelChannels, 'tell' | 'ask'>;
  readonly self: PeerName;
  /** All others that can be reached at the moment, in the order of their names. */
  readonly others: () => readonly PeerName[];
  readonly random: Random;
}

/** How a peer brings its model together with those of others while it trains. Both throw STREAM_CLOSED where another one has gone. */
export interface Mixer {
  /** Whether the next round waits for what `trained` brings. */
  readonly isAwaited: boolean;
  /** Whether this peer has trained more than its part, and waits for the others; left out, it never does. */
  readonly isAhead?: boolean;
  /** After a round; not called again before it has resolved. */
  trained(): Promise<void>;
  /** Another peer sends its model or a part of it. Gives the answer, if there is one. */
  received(part: ModelPart, from: PeerName): Promise<ModelPart | null>;
}
