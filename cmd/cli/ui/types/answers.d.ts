// What the paths of the web UI answer with.

/** The answers of constant paths. SkeinAnswers is generated from docs/openapi.yaml. */
interface Answers extends SkeinAnswers {
  '/api/configs': docker.Secret[];
  '/api/containers/json': docker.ListedContainer[];
  '/api/images/json': docker.ListedImage[];
  '/api/info': docker.Info;
  '/api/networks': docker.Network[];
  '/api/nodes': docker.Node[];
  '/api/secrets': docker.Secret[];
  '/api/services': docker.Service[];
  '/api/volumes': {Volumes?: dockervolume.Volume[]};
  '/builds': Build[];
  '/standing': Standing;
}

type WithoutQuery<Path> = Path extends `${infer Before}?${string}` ? Before : Path;

/** The answer of a constant path. A path that is put together at run time gives Otherwise. */
type AnswerTo<Path, Otherwise> = WithoutQuery<Path> extends keyof Answers ? Answers[WithoutQuery<Path>] : Otherwise;

/**
 * The arguments that load gives to its callback. The answer of a path that is not constant has the type never: a callback can declare
 * any type for it, but can read no field without declaring one.
 */
type AnswersTo<Paths> = Paths extends readonly string[]
  ? {-readonly [Index in keyof Paths]: AnswerTo<Paths[Index], never>}
  : [AnswerTo<Paths, never>];

/** What a failed request throws. The code is one of the Go package runtime/reason. */
type RequestError = Error & {status?: number; code?: string};

/** The Go type account.Standing. All but Quorum is filled only without a quorum. */
interface Standing {
  Quorum: boolean;
  Reached?: string[];
  Missing?: string[];
  Sites?: {Name: string; Status: number}[];
  MoreSites: number;
}

/** One entry of the builder's history. */
interface Build {
  ID: string;
  Image: string;
  Started: string;
  Ended?: string;
  Error?: string;
  Steps: number;
  Cached: number;
}

/** The answer of /pin: an image with its digest. */
interface PinnedImage {
  Image?: string;
  Platforms?: swarm.Platform[];
  Warnings?: string[];
}

/** The answer of /env: what `skein env import` takes from an env file. */
interface ImportedVariables {
  Values: Record<string, string>;
  Warnings?: string[];
}

/** What logs in: the token of a link, or the answer of the OpenID provider. */
interface Proof {
  Token?: string;
  Code?: string;
  State?: string;
  refusal?: string;
}
