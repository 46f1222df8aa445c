/** A logging interface. It keeps the Raft library and the controllers independent of a logging package. */
export type Logger = {
  debug(message: string, fields?: LogFields): void;
  info(message: string, fields?: LogFields): void;
  warn(message: string, fields?: LogFields): void;
  error(message: string, fields?: LogFields): void;
};

export type LogFields = Readonly<Record<string, string | number | boolean | undefined>>;

/** Discards everything. */
export const silentLogger: Logger = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
};

/** Returns a logger that adds `fields` to every line. */
export function loggerWith(logger: Logger, fields: LogFields): Logger {
  const at = (level: keyof Logger) => (message: string, more?: LogFields) => {
    logger[level](message, { ...fields, ...more });
  };
  return { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') };
}
