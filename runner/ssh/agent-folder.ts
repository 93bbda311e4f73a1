import { parseSharedKey } from '../../protocols/transports/libp2p/shared-key.ts';
import type { Frame } from '../launch/frames.ts';
import { FILES } from '../launch/host/protocol.ts';
import {
  defineOurs,
  type Files,
  RemoteFolder,
  RUNS_FOLDER,
  type UploadOptions,
  upload,
} from '../launch/remote-folder.ts';
import { quoted } from '../launch/shell-words.ts';
import { REFUSE_IF_RUNNING, REMOVE_SECRETS, REQUEST_STOP, RUNNING } from './host-scripts.ts';
import type { RemoteHost } from './remote-host.ts';

/** The folder in which a host's agent runs. */
export class AgentFolder extends RemoteFolder<RemoteHost> {
  /**
   * Creates a private folder in the user's state folder, with verified copies of `files`. If that fails, a folder that
   * existed already keeps its files, which may include checkpoints. Throws PEER_FAILED.
   *
   * @param name The folder's name, or the absolute path that an earlier call has returned.
   */
  static async create(host: RemoteHost, name: string, files: Files, options: UploadOptions = {}): Promise<AgentFolder> {
    const enter = `folder=${name.startsWith('/') ? quoted(name) : `${RUNS_FOLDER}/${name}`};
      [ -d "$folder" ] || existed=false;
      problem=$(mkdir -p "$folder" 2>&1) || { echo "$problem; to use another folder, export XDG_STATE_HOME in the host's login scripts" >&2; exit 1; };
      cd "$folder" && folder=$PWD || exit;
      [ -O . ] || { echo "$folder belongs to another user" >&2; exit 1; };
      ${RUNNING} ${REFUSE_IF_RUNNING}
      frame folder "$folder";`;
    let path = '';
    const onFrame = ({ kind, payload }: Frame) => {
      if (kind === 'folder') path = payload;
    };
    await upload(host, enter, files, { ...options, onFrame });
    // Validate the path, because it is later deleted recursively.
    if (path.startsWith('/') && (path === name || path.endsWith(`/${name}`))) return new AgentFolder(host, path);
    throw host.failure({ status: null, message: 'did not report its working folder' });
  }

  /** Returns whether an agent runs in the folder, or else whether it has the state of a peer. Throws PEER_FAILED. */
  async inspect(): Promise<string> {
    let found = 'nothing';
    const script = `${RUNNING} cd ${quoted(this.path)} 2>/dev/null || exit 0;
      if running; then frame found running; elif [ -d ${FILES.state} ]; then frame found checkpoints; fi;`;
    await this.host.run(script, ({ kind, payload }) => {
      if (kind === 'found') found = payload;
    });
    return found;
  }

  /** Returns the key of the run that is going on in this folder. Throws PEER_FAILED. */
  async readKey(): Promise<Uint8Array> {
    let key = null as Uint8Array | null;
    await this.host.run(`cd ${quoted(this.path)} && frame key "$(tail -n 1 ${FILES.key})";`, ({ kind, payload }) => {
      if (kind === 'key') key = parseSharedKey(payload);
    });
    if (key !== null) return key;
    throw this.host.failure({ status: 1, message: `${this.path} no longer has the key of the run` });
  }

  /**
   * Deletes the folder, or only its secrets, after which no agent starts in it. Throws PEER_FAILED.
   *
   * @param journal If given, nothing happens once a launch with another journal has taken the folder over.
   */
  release(journal: string | null, keepsFiles: boolean): Promise<void> {
    return this.host.run(`${RUNNING} cd ${quoted(this.path)} 2>/dev/null || exit 0;
      ${journal === null ? '' : `${defineOurs(journal)} ours || exit 0;`}
      ${REQUEST_STOP}
      for second in 1 2 3 4 5; do running || break; frame alive $second; sleep 1; done;
      ${REMOVE_SECRETS}
      ${REFUSE_IF_RUNNING}
      ${keepsFiles ? '' : `cd / && rm -rf ${quoted(this.path)};`}`);
  }
}
