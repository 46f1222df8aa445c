import { Argument, Command } from 'commander';
import type { Terminal } from '../terminal.ts';

const SETUP_HELP = `
To enable completion, put atomic on the PATH and add one line to a startup file:
  ~/.bashrc                    eval "$(atomic completion bash)"
  ~/.zshrc, after compinit     source <(atomic completion zsh)
  ~/.config/fish/config.fish   atomic completion fish | source`;

/**
 * The library's script for bash evaluates the line, so Tab would run a `$(atomic reserve ...)` in it.
 * That script also needs the package bash-completion, and prints errors if it is loaded twice.
 */
const BASH_SCRIPT = `_atomic_complete() {
  local line=\${COMP_LINE:0:COMP_POINT} words candidate description
  IFS=' ' read -r -a words <<<"$line"
  if [[ $line == *' ' ]]; then words+=(''); fi
  COMPREPLY=()
  while IFS=$'\\t' read -r candidate description; do
    if [[ $candidate != :* ]]; then COMPREPLY+=("$candidate"); fi
  done < <(atomic complete -- "\${words[@]:1}" 2>/dev/null)
}
complete -o default -F _atomic_complete atomic`;

/** Creates `atomic completion`. Its scripts run `atomic complete -- WORDS` for each Tab. */
export function completionCommand(terminal: Terminal): Command {
  const command = new Command('completion')
    .description('Print the completion script for bash, zsh or fish.')
    .addArgument(
      new Argument('[shell]', 'omit it for instructions').choices(['bash', 'zsh', 'fish']),
    )
    .addHelpText('after', SETUP_HELP);
  return command.action(async (shell: string | undefined) => {
    if (shell === undefined) terminal.print(SETUP_HELP.trimStart());
    else if (shell === 'bash') terminal.print(BASH_SCRIPT);
    else {
      const { script } = await import('@bomb.sh/tab');
      script(shell, 'atomic', 'atomic');
    }
  });
}

/** Prints the commands, flags or choices that start with the last of `words`, which may be empty. */
export async function printCompletions(program: Command, words: readonly string[]): Promise<void> {
  const { ShellCompDirective } = await import('@bomb.sh/tab');
  const { default: tab } = await import('@bomb.sh/tab/commander');
  // The library adds a command of its own, which the shell must not offer.
  const completions = tab(program);
  completions.commands.delete('complete');
  // The library does not know aliases.
  for (const [path, alias] of aliasesOf(program)) {
    const original = completions.commands.get(path);
    // Offering both spellings would stop each completion at the first underscore.
    const isOffered = !alias.includes('-') || words.some((word) => /^\w+-/.test(word));
    if (original !== undefined && isOffered) completions.commands.set(alias, original);
  }
  // The library has no setting that lets the shell offer file names when nothing else matches.
  Object.defineProperty(completions, 'directive', {
    get: () => ShellCompDirective.ShellCompDirectiveDefault,
    set: () => {
      // Ignores the library's directive.
    },
  });
  completions.parse(words.map(withHyphenatedFlag));
}

/** Yields the path of a command and of its alias, such as `admin add_peer` and `admin add-peer`. */
function* aliasesOf(parent: Command, prefix = ''): Generator<[string, string]> {
  for (const command of parent.commands) {
    const path = prefix + command.name();
    for (const alias of command.aliases()) yield [path, prefix + alias];
    yield* aliasesOf(command, `${path} `);
  }
}

function withHyphenatedFlag(word: string): string {
  return word.replace(/^--[\w-]+/, (flag) => flag.replaceAll('_', '-'));
}
