// The answers of Docker's API, as far as the web UI reads them. Specs come from docs/openapi.yaml, in the namespace swarm.

declare namespace docker {
  type Labels = Record<string, string>;

  interface Info {
    Name: string;
    Swarm?: {NodeID: string; NodeAddr?: string; ControlAvailable: boolean; LocalNodeState: string};
  }

  interface SwarmObject<Spec> {
    ID: string;
    Version: {Index: number};
    CreatedAt: string;
    UpdatedAt: string;
    Spec: Spec;
  }

  interface Node extends SwarmObject<{Role: string; Availability: string; Labels?: Labels}> {
    Description?: {
      Hostname?: string;
      Resources?: swarm.Resources;
      Platform?: swarm.Platform;
      Engine?: {EngineVersion?: string};
    };
    Status: {State: string; Addr?: string; Message?: string};
    ManagerStatus?: {Leader?: boolean; Reachability: string};
  }

  interface Service extends SwarmObject<swarm.ServiceSpec> {
    PreviousSpec?: swarm.ServiceSpec;
    Endpoint?: {Ports?: swarm.PortConfig[]; VirtualIPs?: {NetworkID: string}[]};
    UpdateStatus?: {State: string; Message?: string; CompletedAt?: string};
    /** Only a list that was asked for with status=true has it. */
    ServiceStatus?: {RunningTasks: number; DesiredTasks: number; CompletedTasks: number};
    JobStatus?: {LastExecution?: string};
  }

  interface Task extends SwarmObject<swarm.TaskSpec> {
    ServiceID: string;
    NodeID?: string;
    Slot?: number;
    DesiredState: string;
    Status: {State: string; Timestamp: string; Err?: string; ContainerStatus?: {ContainerID: string; ExitCode: number}};
    NetworksAttachments?: {Addresses?: string[]; Network: {Spec: {Name: string}}}[];
  }

  /** A config has the same fields. */
  type Secret = SwarmObject<swarm.SecretSpec>;

  interface Network {
    Id: string;
    Name: string;
    Driver: string;
    Scope: string;
    Created: string;
    Internal: boolean;
    IPAM?: network.IPAM;
    Options?: Record<string, string>;
    Labels?: Labels;
    Containers?: Record<string, {Name: string; IPv4Address: string}>;
  }

  interface MountPoint {
    Type: string;
    Name?: string;
    Source: string;
    Destination: string;
  }

  interface ListedContainer {
    Id: string;
    Names: string[];
    Image: string;
    ImageID: string;
    State: string;
    Status: string;
    Labels?: Labels;
    Ports?: {PublicPort?: number; PrivatePort: number; Type: string}[];
    Mounts?: MountPoint[];
  }

  interface Container {
    Id: string;
    Name: string;
    Path: string;
    Args?: string[];
    RestartCount: number;
    Config: {Image: string; Labels?: Labels};
    State: {
      Status: string;
      Running: boolean;
      StartedAt: string;
      ExitCode: number;
      Error: string;
      OOMKilled: boolean;
      Health?: {Status: string};
    };
    NetworkSettings?: {Networks?: Record<string, {IPAddress: string}>};
    Mounts?: MountPoint[];
  }

  interface Stats {
    read: string;
    preread: string;
    cpu_stats: {cpu_usage: {total_usage: number}};
    precpu_stats: {cpu_usage: {total_usage: number}};
    memory_stats: {usage?: number; limit?: number; stats?: Record<string, number>};
    pids_stats?: {current?: number};
  }

  interface ListedImage {
    Id: string;
    RepoTags?: string[];
    RepoDigests?: string[];
    Size: number;
    /** Seconds since 1970. */
    Created: number;
  }

  interface Image extends Omit<ListedImage, 'Created'> {
    Os: string;
    Architecture: string;
  }

  interface Layer {
    CreatedBy: string;
    Size: number;
    Created: number;
  }

  interface Event {
    Type: string;
    Action: string;
    Actor: {ID: string; Attributes?: Record<string, string>};
    timeNano: number;
  }
}
