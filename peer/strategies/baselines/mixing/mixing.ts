import { ModelChannels, type ModelChannelsInit } from '../../../../protocols/models/model-channels.ts';
import { type Network, streamClosed } from '../../../../protocols/network.ts';
import type { ExchangeConfig } from '../../../../src/config/swarm-config.ts';
import { isFailure } from '../../../../src/support/errors.ts';
import type { Notifier } from '../../../../src/support/notifier.ts';
import { type Random, seededRandom } from '../../../../src/support/random.ts';
import type { CatchingUp } from '../../../exchange/delivery.ts';
import type { Feeds } from '../../../feeds/feeds.ts';
import type { Inbox } from '../../../feeds/inbox.ts';
import type { Members } from '../../../membership/members.ts';
import type { Coordinator, CreateCoordinator } from '../../coordinator.ts';
import { withoutUpdates } from '../isolation.ts';
import type { Mixer, MixerComponents } from './mixer.ts';
import { OwnModel, type OwnModelComponents } from './own-model.ts';

type CreateMixer = (components: MixerComponents) => Mixer;

/** Returns a coordinator that combines the models of peers without a shared sum. */
export function mixingBy(createMixer: CreateMixer): CreateCoordinator {
  return ({ config, admits, onInvalid, ...components }) => {
    const random = seededRandom(config.seed).fork('mixing').fork(components.identity.peer);
    return new Mixing(
      createMixer,
      { ...components, random, exchange: config.exchange },
      { size: config.layout.size, admits, onInvalid },
    );
  };
}

export interface MixingComponents extends OwnModelComponents {
  readonly inbox: Inbox;
  readonly network: Network;
  readonly members: Members;
  readonly random: Random;
  readonly exchange: ExchangeConfig;
}

/** Runs a `Mixer` alongside training, for baselines in which each peer has its own model. */
class Mixing implements Coordinator {
  readonly feeds: Feeds;
  readonly catchUp: CatchingUp;
  readonly #channels: ModelChannels;
  readonly #mixer: Mixer;
  readonly #arrivals: Notifier;
  #isBusy = false;
  #isPaused = false;

  constructor(createMixer: CreateMixer, components: MixingComponents, init: Omit<ModelChannelsInit, 'receive'>) {
    const { network, members, random, inbox, exchange } = components;
    ({ feeds: this.feeds, catchUp: this.catchUp } = withoutUpdates());
    this.#arrivals = inbox.arrivals;
    this.#channels = new ModelChannels(network, {
      ...init,
      receive: async (part, from) => {
        if (this.#isPaused) throw streamClosed(from, 'sent a model after this peer stopped training');
        return this.#mixer.received(part, from).catch((error) => {
          // Calls to the accumulator fail while it is stopping.
          throw this.#isPaused ? streamClosed(from, 'sent a model after this peer stopped training') : error;
        });
      },
    });
    this.#mixer = createMixer({
      model: new OwnModel(components),
      channels: this.#channels,
      self: network.self,
      others: () =>
        members
          .liveNames()
          .filter((peer) => network.connected.has(peer))
          .sort(),
      random,
      exchange,
    });
  }

  start(): void {
    this.#channels.start();
  }

  /** Starts an exchange, unless the previous one is still in progress. */
  roundEnded(): void {
    if (this.#isBusy || this.#isPaused) return;
    this.#isBusy = true;
    this.#mixer
      .trained()
      .catch((error) => {
        // Failures are expected if either peer has left or finished.
        if (!this.#isPaused && !isFailure(error)) throw error;
      })
      .finally(() => {
        this.#isBusy = false;
        this.#arrivals.notify();
      });
  }

  /** Whether the next round must wait. */
  get isBlocking(): boolean {
    return (this.#isBusy && this.#mixer.isAwaited) || this.#mixer.isAhead === true;
  }

  /** Stops exchanging models until `resume` is called. */
  pause(): void {
    this.#isPaused = true;
  }

  resume(): void {
    this.#isPaused = false;
  }

  stop(): void {
    this.pause();
    this.#channels.stop();
  }
}
