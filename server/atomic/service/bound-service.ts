import type {
  CloseCall,
  EvaluateCall,
  LinkService,
  ListCall,
  LockCall,
  ReadCall,
  RegisterCall,
  WriteCall,
} from '../../../common/counters/service.ts';

/** The calls of `LinkService`, each after the name of its keyspace. */
export type GroupService = {
  [Method in keyof LinkService]: (
    keyspace: string,
    call: Parameters<LinkService[Method]>[0],
  ) => void;
};

/** Passes every call to a group's service with one keyspace, which its callers cannot change. */
export class BoundService implements LinkService {
  readonly #group: GroupService;
  readonly #keyspace: string;

  constructor(group: GroupService, keyspace: string) {
    this.#group = group;
    this.#keyspace = keyspace;
  }

  write(call: WriteCall): void {
    this.#group.write(this.#keyspace, call);
  }

  evaluate(call: EvaluateCall): void {
    this.#group.evaluate(this.#keyspace, call);
  }

  read(call: ReadCall): void {
    this.#group.read(this.#keyspace, call);
  }

  list(call: ListCall): void {
    this.#group.list(this.#keyspace, call);
  }

  lock(call: LockCall): void {
    this.#group.lock(this.#keyspace, call);
  }

  registerSession(call: RegisterCall): void {
    this.#group.registerSession(this.#keyspace, call);
  }

  closeSession(call: CloseCall): void {
    this.#group.closeSession(this.#keyspace, call);
  }
}
