import type { Channel, Network } from '../../protocols/network.ts';
import { MAX_SUBSCRIPTION_BYTES, UPDATES_PROTOCOL } from '../../protocols/updates/constants.ts';
import { decodeReceiverMessage } from '../../protocols/updates/messages.ts';
import { type Scope, scopesOverlap } from '../../protocols/updates/scope.ts';

/**
 * Checks that a peer never has two open feeds that carry the same peer's updates. A new feed may only open once the
 * previous one's close is acknowledged (see protocols/updates/README.md). Violations are passed to `found`.
 */
export function watchFeeds(network: Network, found: (problem: string) => void): void {
  const owned = new Map<Channel, Scope>();
  const open = network.open.bind(network);
  const subscribed = (channel: Channel, bytes: Uint8Array) => {
    const message = decodeReceiverMessage(bytes, MAX_SUBSCRIPTION_BYTES);
    if (message.kind !== 'subscribe') return;
    for (const [{ remote }, scope] of owned) {
      if (scopesOverlap(scope, message.scope, network.self)) {
        found(`${network.self} has overlapping feeds from ${remote} and ${channel.remote}`);
      }
    }
    owned.set(channel, message.scope);
  };
  const ended = (channel: Channel) => {
    owned.delete(channel);
  };
  network.open = async (peer, protocol, options) => {
    const channel = await open(peer, protocol, options);
    if (protocol === UPDATES_PROTOCOL) watchChannel(channel, subscribed, ended);
    return channel;
  };
}

function watchChannel(
  channel: Channel,
  subscribed: (channel: Channel, bytes: Uint8Array) => void,
  ended: (channel: Channel) => void,
): void {
  const { send, messages, abort } = channel;
  channel.send = (...pieces) => {
    subscribed(channel, pieces[0]!);
    // Only the first message is a subscription.
    channel.send = send;
    return send.call(channel, ...pieces);
  };
  channel.messages = async function* () {
    try {
      yield* messages.call(channel);
    } catch (error) {
      ended(channel);
      throw error;
    }
    // Not reached if the reader stops before the source closes, so the feed then still counts as open.
    ended(channel);
  };
  channel.abort = () => {
    ended(channel);
    abort.call(channel);
  };
}
