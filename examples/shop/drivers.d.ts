// These let the repository check the shop's types without installing the drivers.
// In your own project, delete this file and install @types/pg.
declare module 'pg' {
  export class Pool {
    constructor(options: object);
    on(event: 'error', listener: (error: Error) => void): this;
    query(sql: string, values: unknown[]): Promise<{ rows: unknown[] }>;
    end(): Promise<void>;
  }
}

declare module '@electric-sql/pglite' {
  export class PGlite {
    constructor(folder: string);
    query(sql: string, values: unknown[]): Promise<{ rows: unknown[] }>;
    close(): Promise<void>;
  }
}
