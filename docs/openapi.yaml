# Generated from manager/api/endpoint by: go test ./test/apidoc -update
openapi: 3.1.0
components:
  responses:
    Error:
      content:
        application/json:
          schema:
            $ref: '#/components/schemas/common.ErrorResponse'
      description: An error. The status tells its kind.
      headers:
        Skein-Reason:
          description: 'The cause for programs: JSON with `Code`, escaped like a query.'
          schema:
            type: string
  schemas:
    account.Caller:
      description: Caller is the user who asks.
      properties:
        Grants:
          items:
            type: string
          type:
            - array
            - "null"
        Name:
          type: string
        RefusedActions:
          description: RefusedActions are those that the state of the query's stack rules out now, whatever the rights. They bind an admin too.
          items:
            type: string
          type:
            - array
            - "null"
        Rights:
          $ref: '#/components/schemas/account.Rights'
          description: Rights is set if the query has `rights=1`, unless the user is an admin, who may do everything.
        Roles:
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    account.Link:
      description: Link is the answer.
      properties:
        URL:
          type: string
      type: object
    account.LinkRequest:
      description: LinkRequest asks for an address that logs a user in once.
      properties:
        TTL:
          description: nanoseconds
          format: nanoseconds
          type: integer
      type: object
    account.NewToken:
      description: NewToken is the answer to a TokenRequest.
      properties:
        APIAddr:
          description: APIAddr is the ADDRESS:PORT at which the manager that answered takes certificates. It is empty if it takes none.
          type: string
        Authority:
          contentEncoding: base64
          description: DER; what a client with a certificate trusts
          type:
            - string
            - "null"
        ID:
          type: string
        Secret:
          description: in this answer only
          type: string
      type: object
    account.Page:
      description: 'Page is how the managers serve the web page. It is stored: add fields, change none.'
      properties:
        ClientID:
          description: These are for logins by OpenID Connect. The secret is never shown.
          type: string
        ClientSecret:
          description: These are for logins by OpenID Connect. The secret is never shown.
          type: string
        Host:
          description: 'empty: the page is off'
          type: string
        Issuer:
          description: These are for logins by OpenID Connect. The secret is never shown.
          type: string
        SessionLife:
          description: 'nanoseconds; 0: DefaultSessionLife'
          format: nanoseconds
          type: integer
        TrustUnverified:
          description: TrustUnverified accepts mail addresses that the provider does not mark as verified.
          type: boolean
      type: object
    account.Rights:
      description: Rights is what the access rules allow a user, for a client that offers nothing else.
      properties:
        Confined:
          description: 'Confined: the user reads only stacks, and so gets no figures of nodes or of the whole cluster.'
          type: boolean
        Deploy:
          description: 'Deploy: the user may deploy at least one stack.'
          type: boolean
        Stack:
          $ref: '#/components/schemas/account.StackRights'
          description: Stack is about the stack that the query names.
      type: object
    account.StackFile:
      description: 'StackFile is the Compose file that was last sent from the page. It is stored: add fields, change none.'
      properties:
        Author:
          description: The leader sets these.
          type: string
        Deploy:
          description: id of the one that it started
          type: string
        Profiles:
          description: the value of COMPOSE_PROFILES
          type: string
        Saved:
          format: date-time
          type: string
        Text:
          description: 'empty: there is none'
          type: string
        Variables:
          description: 'only their names: values are often secret'
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    account.StackRights:
      description: StackRights is what a user may do with a stack as it is now. A change can need further grants for what it brings.
      properties:
        BackUp:
          description: 'BackUp: the user may start all its backups at once.'
          type: boolean
        Change:
          description: 'Change: the user has the grants of all its services too, and so may deploy, roll back, stop and start it, and change its variables.'
          type: boolean
        Deploy:
          description: 'Deploy: the user has the role, and so may read its files, variables and requests, silence its alerts, and remove it.'
          type: boolean
        Preview:
          description: 'Preview: the user may make and remove its previews.'
          type: boolean
        Protected:
          description: Protected has the ids of the secrets and configs whose content the user may not change.
          items:
            type: string
          type:
            - array
            - "null"
        Services:
          description: Services names those that the user may update, run and enter.
          items:
            type: string
          type:
            - array
            - "null"
        Volumes:
          description: Volumes names those whose backup the user may start.
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    account.Token:
      description: Token describes a token.
      properties:
        CreatedAt:
          format: date-time
          type: string
        Description:
          type: string
        ExpiresAt:
          format: date-time
          type: string
        ID:
          type: string
        Kind:
          type: string
        Node:
          type: string
        User:
          type: string
      type: object
    account.TokenRequest:
      description: 'TokenRequest asks for a token: a secret, unless it has a certificate or a node.'
      properties:
        Certificate:
          contentEncoding: base64
          description: DER; its key stays with the client
          type:
            - string
            - "null"
        Description:
          type: string
        Node:
          description: a worker whose socket is to act as the user
          type: string
        TTL:
          description: '0: until it is revoked'
          format: nanoseconds
          type: integer
        User:
          type: string
      type: object
    account.User:
      description: User is a user with its rights.
      properties:
        Grants:
          items:
            type: string
          type:
            - array
            - "null"
        Name:
          type: string
        Roles:
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    account.UserChange:
      description: UserChange creates or updates a user.
      properties:
        AddGrants:
          items:
            type: string
          type:
            - array
            - "null"
        AddRoles:
          items:
            type: string
          type:
            - array
            - "null"
        Name:
          type: string
        RemoveGrants:
          items:
            type: string
          type:
            - array
            - "null"
        RemoveRoles:
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    alert.Alert:
      description: Alert is one period in which a condition held.
      properties:
        Cause:
          description: Cause names the object at the root of the trouble, such as "service shop_db". Outage is set if a service was down when it fired.
          type: string
        Code:
          description: of the health.Condition with which it fired
          type: string
        FiredAt:
          format: date-time
          type: string
        ID:
          description: the same when it fires and when it is resolved
          type: string
        Kind:
          type: string
        Message:
          description: the cause and figures as they were last seen, with a line of the log
          type: string
        Object:
          description: its name
          type: string
        ObjectID:
          type: string
        ObjectType:
          description: node, service, stack, volume, certificate, token or cluster
          type: string
        Outage:
          type: boolean
        PartOf:
          $ref: '#/components/schemas/alert.Ref'
          description: PartOf is an earlier alert with the same cause. Whoever is told of that one is not told of this one.
        ResolvedAt:
          format: date-time
          type: string
        Silenced:
          description: in lists
          type: boolean
        Stack:
          type: string
        State:
          type: string
      type: object
    alert.Receiver:
      description: Receiver is a webhook or a mail server that gets alerts.
      properties:
        From:
          description: of mail
          type: string
        Heartbeat:
          description: Heartbeat, if set, is how often the receiver is told that the cluster has a leader. It then gets no alerts.
          format: nanoseconds
          type: integer
        Insecure:
          type: boolean
        Kinds:
          description: 'empty: all'
          items:
            type: string
          type:
            - array
            - "null"
        Name:
          type: string
        Root:
          description: Root has certificates in PEM to trust for a mail server instead of the system's. With Insecure any certificate is taken.
          type: string
        Stacks:
          description: 'Stacks limits it to the alerts of these stacks. A name may have the wildcard *. Empty: all alerts, also those of nodes.'
          items:
            type: string
          type:
            - array
            - "null"
        To:
          items:
            type: string
          type:
            - array
            - "null"
        URL:
          description: 'URL is http(s)://HOST/PATH or smtp(s)://[USER:PASSWORD@]HOST[:PORT]. Answers have only its scheme and host, and a webhook''s #format=NAME.'
          type: string
      type: object
    alert.Ref:
      description: Ref points to an alert.
      properties:
        ID:
          type: string
        Kind:
          type: string
      type: object
    alert.Silence:
      description: Silence keeps alerts from firing for a time.
      properties:
        Author:
          type: string
        ID:
          type: string
        Kind:
          description: 'empty: all'
          type: string
        Object:
          description: 'the name of an alert''s object or stack; empty: all'
          type: string
        Stack:
          description: only alerts of this stack; a deployer's silence always has one
          type: string
        Until:
          format: date-time
          type: string
      type: object
    alert.SilenceRequest:
      description: SilenceRequest asks for a Silence.
      properties:
        For:
          format: nanoseconds
          type: integer
        Kind:
          type: string
        Object:
          type: string
        Stack:
          description: Stack limits the silence to the alerts of one stack. For a deployer it is filled in from Object.
          type: string
      type: object
    api.Decision:
      description: Decision is something that the cluster did by itself. It is stored as JSON.
      properties:
        Action:
          description: one word, such as "scale"
          type: string
        Object:
          description: the name of the service, stack, node or host
          type: string
        Reason:
          description: what was done and why, with the numbers
          type: string
        ServiceID:
          type: string
        Stack:
          description: its readers see the decision
          type: string
        Time:
          format: date-time
          type: string
      type: object
    api.ImagePolicy:
      description: ImagePolicy says which images services may run. The first rule whose pattern fits an image holds for it; an image that none fits may run.
      properties:
        Rules:
          items:
            $ref: '#/components/schemas/api.ImageRule'
          type:
            - array
            - "null"
      type: object
    api.ImageRule:
      description: ImageRule is one rule of a policy.
      properties:
        Images:
          description: Images is a pattern for names without tag, "registry.example/shop/*"; "*" stands for any text, "/" included.
          type: string
        Keys:
          description: 'Keys are public keys in PEM; an image from a registry must be signed with one of them. None: it need not be.'
          items:
            type: string
          type:
            - array
            - "null"
        Registries:
          description: 'Registries are the hosts that such images may be from, FromCluster among them; none: any host, but not FromCluster.'
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    api.TaskContainer:
      description: TaskContainer is the container of a task, as the managers know it.
      properties:
        Created:
          format: date-time
          type: string
        ID:
          description: empty until its node has reported it
          type: string
        Image:
          type: string
        Name:
          type: string
        Node:
          description: hostname
          type: string
        NodeID:
          type: string
        Ready:
          description: it runs, has passed its health check, is to go on, and its node is up
          type: boolean
        Service:
          type: string
        ServiceID:
          type: string
        Stack:
          type: string
        State:
          description: of the task
          type: string
        Task:
          type: string
      type: object
    backup.Backup:
      description: Backup is one that a target has.
      properties:
        Cluster:
          description: its id; the oldest backups of clusters have none
          type: string
        Facts:
          $ref: '#/components/schemas/backup.Facts'
        File:
          type: string
        Host:
          description: that had the volume
          type: string
        Kind:
          type: string
        Proof:
          description: of the kind Verified
          type: string
        Shrink:
          $ref: '#/components/schemas/backup.Shrink'
          description: Shrink is set if the backup stays because the next one has shrunk sharply.
        Size:
          description: '-1: unknown'
          type: integer
        Subject:
          description: the volume, or the hex digits of the image's digest
          type: string
        Target:
          type: string
        Time:
          description: zero for an image
          format: date-time
          type: string
      type: object
    backup.Facts:
      description: Facts are what a backup of a volume says about its data, so that they survive the cluster. Backups from before 0.9.0 have none.
      properties:
        Identity:
          description: of the data
          type: string
        Members:
          description: how many volumes were saved at this moment, this one included
          type: integer
        Revision:
          description: of the service
          type: integer
        Unpacked:
          description: bytes; -1 for a dump, whose name is needed before its size is known
          type: integer
      type: object
    backup.Get:
      description: Get asks for the backup of one volume as a tar archive, for one file in it, or for a dump.
      properties:
        All:
          type: boolean
        At:
          description: The rest chooses among the backups that exist. By default the newest of this cluster counts. the newest that is not later
          format: date-time
          type: string
        Cluster:
          description: id
          type: string
        From:
          description: host name
          type: string
        Key:
          description: Key is the text of the recovery key, for backups that the cluster's own key does not open. It is not stored.
          type: string
        Path:
          type: string
        Stack:
          type: string
        Target:
          type: string
        Volumes:
          description: One of these three. All includes the cluster's state, or in a restore its images.
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    backup.LoginFix:
      description: LoginFix says why an app cannot log in to its restored database, and what to do. It has the names of variables, and no values.
      properties:
        Problem:
          type: string
        Steps:
          items:
            $ref: '#/components/schemas/backup.Step'
          type:
            - array
            - "null"
      type: object
    backup.Outcome:
      description: Outcome is what has come of one set of volumes, of the state, or of the images.
      properties:
        Failed:
          type: boolean
        LoginFix:
          $ref: '#/components/schemas/backup.LoginFix'
          description: LoginFix is set if a restore has given a database the data of one with other credentials.
        Message:
          type: string
        Subjects:
          items:
            type: string
          type:
            - array
            - "null"
        Undo:
          description: Undo has the commands that bring back the data which a restore has replaced.
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    backup.Restore:
      description: Restore asks for volumes to be restored or verified.
      properties:
        All:
          type: boolean
        As:
          description: As is the name of a new volume. Without it a restore takes the volume's place, and keeps what was there aside.
          type: string
        At:
          description: The rest chooses among the backups that exist. By default the newest of this cluster counts. the newest that is not later
          format: date-time
          type: string
        Check:
          description: Check is run by a verification in place of the policy's.
          items:
            type: string
          type:
            - array
            - "null"
        Cluster:
          description: id
          type: string
        Confirmed:
          description: Confirmed lists the files of the plans that a person has agreed to. No other backup is taken then, such as one that was made meanwhile.
          items:
            type: string
          type:
            - array
            - "null"
        From:
          description: host name
          type: string
        Into:
          description: Into is another volume that exists. The backup takes its place, and the volume that was backed up stays as it is.
          type: string
        Key:
          description: Key is the text of the recovery key, for backups that the cluster's own key does not open. It is not stored.
          type: string
        Node:
          type: string
        Only:
          description: Together also restores the volumes that were saved with a named one, and Only leaves them as they are. Without either, naming some of them is refused.
          type: boolean
        Stack:
          type: string
        Target:
          type: string
        Together:
          description: Together also restores the volumes that were saved with a named one, and Only leaves them as they are. Without either, naming some of them is refused.
          type: boolean
        Volumes:
          description: One of these three. All includes the cluster's state, or in a restore its images.
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    backup.Run:
      description: Run is one attempt to make a backup, or to verify one.
      properties:
        Ended:
          description: 'zero: it goes on, or its leader has gone'
          format: date-time
          type: string
        Error:
          type: string
        Files:
          items:
            type: string
          type:
            - array
            - "null"
        Note:
          type: string
        Paused:
          description: for how long the app stood still
          format: nanoseconds
          type: integer
        Proof:
          description: of a good verification
          type: string
        Size:
          description: bytes that were added to the target
          type: integer
        Started:
          format: date-time
          type: string
        Verify:
          type: boolean
      type: object
    backup.Selection:
      description: Selection names what is backed up, verified or restored.
      properties:
        All:
          type: boolean
        At:
          description: The rest chooses among the backups that exist. By default the newest of this cluster counts. the newest that is not later
          format: date-time
          type: string
        Cluster:
          description: id
          type: string
        From:
          description: host name
          type: string
        Key:
          description: Key is the text of the recovery key, for backups that the cluster's own key does not open. It is not stored.
          type: string
        Stack:
          type: string
        Target:
          type: string
        Volumes:
          description: One of these three. All includes the cluster's state, or in a restore its images.
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    backup.Shrink:
      description: Shrink is a backup that stays in spite of the setting "keep", because the next one has shrunk sharply against it.
      properties:
        Dump:
          type: boolean
        Files:
          items:
            type: string
          type:
            - array
            - "null"
        NextSize:
          description: bytes
          type: integer
        Size:
          description: bytes
          type: integer
        Time:
          format: date-time
          type: string
        Volume:
          type: string
      type: object
    backup.Spared:
      description: 'Spared sums up the backups of a volume that stay in spite of its setting "keep": its last verified one, those around a sharp shrink, and those of its former data.'
      properties:
        Count:
          type: integer
        Size:
          description: bytes in the target; unpacked bytes where the target does not say
          type: integer
      type: object
    backup.Status:
      description: Status is how the backups of a volume, or those of the cluster's state in one target, are doing.
      properties:
        CannotRun:
          description: 'CannotRun says that a backup which is started now would save nothing: the data is out of reach, the target is on hold, or a dump has no task because its stack is stopped.'
          type: boolean
        Keep:
          type: string
        Kind:
          type: string
        Last:
          description: the time of the last good backup
          format: date-time
          type: string
        MayBeFolder:
          description: MayBeFolder is set for a path that counts as outside its project, if no deploy of its stack has recorded which paths are inside.
          type: boolean
        Name:
          description: of the volume; "cluster" for the state
          type: string
        Next:
          format: date-time
          type: string
        Problem:
          type: string
        Proof:
          description: Proof is what the backup has passed at the time Verified. "opened" means that it was only read. Older managers do not say.
          type: string
        Runs:
          description: the newest first
          items:
            $ref: '#/components/schemas/backup.Run'
          type:
            - array
            - "null"
        Schedule:
          type: string
        Service:
          type: string
        Shrinks:
          description: Shrinks are the backups that stay because the next one has shrunk sharply, the oldest first. That of a dump is also a Problem.
          items:
            $ref: '#/components/schemas/backup.Shrink'
          type:
            - array
            - "null"
        Spared:
          $ref: '#/components/schemas/backup.Spared'
        Stack:
          type: string
        Target:
          type: string
        Unprotected:
          description: Unprotected is set for data that has no backups, and so no target. It is listed only on request.
          type: string
        Verified:
          description: when one last proved itself
          format: date-time
          type: string
      type: object
    backup.Step:
      description: Step is something for a person to do.
      properties:
        Command:
          description: for a POSIX shell
          type: string
        Text:
          type: string
      type: object
    backup.Target:
      description: Target is a place for backups.
      properties:
        Account:
          $ref: '#/components/schemas/destination.Account'
          description: Account and Env, that of restic, are never shown.
        Env:
          items:
            type: string
          type:
            - array
            - "null"
        Held:
          description: 'Held is only shown: the cluster was restored, and nobody has confirmed that the original is gone.'
          type: boolean
        Keep:
          description: Schedule and Keep are for the cluster's state and its images.
          type: string
        Limit:
          description: bytes a second
          type: integer
        Name:
          type: string
        NoClusterKey:
          type: boolean
        Nodes:
          items:
            type: string
          type:
            - array
            - "null"
        RecoveryKey:
          description: RecoveryKey is the public key that backups are encrypted to. Unless NoClusterKey, those of volumes and images also open with a key that the cluster keeps.
          type: string
        SameDisk:
          description: 'SameDisk is only shown, when targets are checked: the volumes that are on the same disk as their backups.'
          items:
            type: string
          type:
            - array
            - "null"
        Schedule:
          description: Schedule and Keep are for the cluster's state and its images.
          type: string
        URL:
          description: URL is s3://BUCKET/PREFIX/, an absolute path on Nodes, or restic:REPOSITORY. Lists hide a password in it.
          type: string
        Warning:
          description: 'Warning is only shown: why removing old backups may free no space in the bucket, and the fix.'
          type: string
      type: object
    certificate.ACME:
      description: ACME is the cluster's account. It is stored.
      properties:
        AcceptedAt:
          format: date-time
          type: string
        AcceptedBy:
          type: string
        Account:
          description: URL
          type: string
        Challenges:
          description: 'in order of preference; empty: http-01, tls-alpn-01, dns-01'
          items:
            type: string
          type:
            - array
            - "null"
        Directory:
          type: string
        Email:
          type: string
        Enabled:
          type: boolean
        Profile:
          type: string
        Root:
          contentEncoding: base64
          description: 'PEM: trusted for the directory''s HTTPS in place of the system''s roots'
          type:
            - string
            - "null"
        Terms:
          description: URL
          type: string
      type: object
    certificate.ACMERequest:
      description: ACMERequest turns ACME on, or replaces its settings.
      properties:
        AcceptTerms:
          type: boolean
        Challenges:
          description: 'in order of preference; empty: http-01, tls-alpn-01, dns-01'
          items:
            type: string
          type:
            - array
            - "null"
        Directory:
          type: string
        EABKey:
          type: string
        EABKeyID:
          description: EABKeyID and EABKey (base64) bind a new account to one that the CA knows. They are not stored.
          type: string
        Email:
          type: string
        Profile:
          type: string
        Root:
          contentEncoding: base64
          description: 'PEM: trusted for the directory''s HTTPS in place of the system''s roots'
          type:
            - string
            - "null"
      type: object
    certificate.AddRequest:
      description: AddRequest adds an own certificate, or replaces the one of that name.
      properties:
        Files:
          description: Files hold the certificate, its intermediates and its key between them, in any order, as PEM or DER.
          items:
            $ref: '#/components/schemas/certificate.File'
          type:
            - array
            - "null"
        Name:
          description: 'empty: the first host of the certificate'
          type: string
      type: object
    certificate.File:
      description: File is the content of a file, and its name for messages.
      properties:
        Data:
          contentEncoding: base64
          type:
            - string
            - "null"
        Name:
          type: string
      type: object
    certificate.Status:
      description: Status describes the certificate of a route's host, or one that an admin added.
      properties:
        Domain:
          description: a customer's domain
          type: boolean
        Failures:
          description: in a row
          type: integer
        Hosts:
          items:
            type: string
          type:
            - array
            - "null"
        Issuer:
          type: string
        Name:
          type: string
        NextAttempt:
          description: to order or renew
          format: date-time
          type: string
        NotAfter:
          format: date-time
          type: string
        NotBefore:
          format: date-time
          type: string
        Reason:
          type: string
        Serial:
          description: hexadecimal
          type: string
        Shared:
          description: a wildcard that an admin ordered for all stacks
          type: boolean
        Source:
          type: string
        Stack:
          description: that has the host
          type: string
        State:
          type: string
      type: object
    checkup.Answer:
      description: Answer explains one object.
      properties:
        Checked:
          description: what was looked at
          items:
            type: string
          type:
            - array
            - "null"
        Decisions:
          description: the last that the cluster took about a service
          items:
            $ref: '#/components/schemas/api.Decision'
          type:
            - array
            - "null"
        DownNodes:
          description: DownNodes has a summary for each node that several of Findings name as their DownNode. It can be shown in their place.
          items:
            $ref: '#/components/schemas/checkup.Finding'
          type:
            - array
            - "null"
        Findings:
          description: problems first
          items:
            $ref: '#/components/schemas/checkup.Finding'
          type:
            - array
            - "null"
        Kind:
          description: '"service", "task", "node", "stack", "route"; "cluster" if that cannot answer'
          type: string
        Name:
          type: string
        State:
          type: string
      type: object
    checkup.Disk:
      description: Disk is the file system of one of the daemon's directories.
      properties:
        Bytes:
          $ref: '#/components/schemas/checkup.Usage'
        Inodes:
          $ref: '#/components/schemas/checkup.Usage'
        Path:
          type: string
        ReadOnly:
          type: boolean
        Reserve:
          description: free bytes below which a manager hands over the leadership, or else refuses deploys
          type: integer
        RollbackBytes:
          description: of images that are kept only for rollbacks; measured on a disk that is half full
          type: integer
      type: object
    checkup.Evidence:
      description: Evidence is what a node has seen of a task. Counts are since its start. Of a task that has ended only Lookups are known.
      properties:
        Awaited:
          description: servers with an open connection that has been silent for a second
          items:
            type: string
          type:
            - array
            - "null"
        Backlog:
          description: connections that it has not accepted
          type: integer
        Busy:
          description: servers that had a call open for most of its clients, twice and a second apart
          items:
            type: string
          type:
            - array
            - "null"
        FailedConnects:
          description: attempts that were refused, or given up
          type: integer
        Files:
          description: of the process that is nearest to its limit of open files
          type: integer
        KilledBelowLimit:
          description: 'the node ran out of memory: the task has not reached a limit of its own'
          type: boolean
        Lookups:
          description: names that it could not resolve lately
          items:
            type: string
          type:
            - array
            - "null"
        MaxFiles:
          description: of the process that is nearest to its limit of open files
          type: integer
        MemoryKills:
          type: integer
        Mounts:
          items:
            $ref: '#/components/schemas/checkup.Mount'
          type:
            - array
            - "null"
        Periods:
          description: 'of its CPU limit: those in which it ran, and those in which it had to wait'
          type: integer
        RefusedForks:
          description: by its limit of processes
          type: integer
        Throttled:
          description: 'of its CPU limit: those in which it ran, and those in which it had to wait'
          type: integer
        UID:
          description: of its newest process
          type: integer
        Unanswered:
          description: connections that it still tries to open
          items:
            type: string
          type:
            - array
            - "null"
        Zombies:
          type: integer
      type: object
    checkup.Examination:
      description: Examination is what "skein doctor" has found.
      properties:
        Bundle:
          description: Bundle describes the cluster for someone who helps, if that was asked for.
        Findings:
          description: problems first
          items:
            $ref: '#/components/schemas/checkup.Finding'
          type:
            - array
            - "null"
      type: object
    checkup.Finding:
      description: Finding is one cause.
      properties:
        Cause:
          type: string
        Check:
          description: such as "out-of-memory"
          type: string
        Conditions:
          description: Conditions are the codes of GET /skein/conditions that it explains. Without any, it comes from a test that only this question ran.
          items:
            type: string
          type:
            - array
            - "null"
        Details:
          items:
            type: string
          type:
            - array
            - "null"
        DownNode:
          description: DownNode is the id of a node that is down, if that is the whole cause and the node's fix is all there is to do.
          type: string
        Fix:
          $ref: '#/components/schemas/checkup.Fix'
        Logs:
          description: the last lines of a task
          items:
            type: string
          type:
            - array
            - "null"
        Object:
          description: such as "service web"
          type: string
        Severity:
          type: string
      type: object
    checkup.Fix:
      description: Fix is what to do about a finding.
      properties:
        Command:
          description: for a POSIX shell
          type: string
        Done:
          description: Done is set by whoever has sent that POST and no longer gets the finding.
          type: boolean
        Needs:
          description: variables in Command that a person must set
          items:
            type: string
          type:
            - array
            - "null"
        Node:
          description: 'the machine on which root runs it; empty: where the question was asked'
          type: string
        Note:
          type: string
        Safe:
          description: Safe is a path of the API. A POST to it does what Command does, and neither restarts a task nor loses data.
          type: string
      type: object
    checkup.LostAddress:
      description: LostAddress describes an address that a node advertises, although its machine no longer has it.
      properties:
        Address:
          type: string
        Device:
          description: that had it
          type: string
        Successor:
          description: Successor is the address that has clearly taken its place, if any.
          type: string
      type: object
    checkup.Member:
      description: Member is a node's view of its cluster.
      properties:
        Device:
          description: that carries the tunnels
          type: string
        Gossip:
          additionalProperties:
            type: boolean
          description: Gossip has for a sample of node ids whether they answered by UDP.
          type:
            - object
            - "null"
        LostAddress:
          $ref: '#/components/schemas/checkup.LostAddress'
          description: LostAddress is nil while the machine has the address that the node advertises, and behind NAT.
        MTU:
          description: of the device, and the lowest to any peer in the last minute
          type: integer
        Managers:
          additionalProperties:
            type: string
          description: Managers has by address why no connection could be made, or "".
          type:
            - object
            - "null"
        MeshPool:
          description: MeshPool is the range of the routing mesh.
          type: string
        NotAfter:
          description: of its certificate
          format: date-time
          type: string
        NotBefore:
          description: of its certificate
          format: date-time
          type: string
        PathMTU:
          description: of the device, and the lowest to any peer in the last minute
          type: integer
        Port:
          description: TCP and UDP, for other nodes
          type: integer
        SessionError:
          type: string
        SessionReason:
          $ref: '#/components/schemas/reason.Reason'
        StoppedManagers:
          description: 'StoppedManagers has those of these addresses that refused the connection: the machine is on, and no daemon listens.'
          items:
            type: string
          type:
            - array
            - "null"
        TailscaleDevice:
          description: TailscaleDevice is the name of the network device of Tailscale, if that is connected.
          type: string
      type: object
    checkup.MemoryUser:
      description: MemoryUser is a service, with all of its tasks on a node, or a standalone container.
      properties:
        Bytes:
          description: without cached files
          type: integer
        Containers:
          type: integer
        Name:
          type: string
      type: object
    checkup.Mount:
      description: Mount is a mount as the task sees it.
      properties:
        Empty:
          type: boolean
        Full:
          type: boolean
        GID:
          type: integer
        Mode:
          type: integer
        ReadOnly:
          type: boolean
        Size:
          description: bytes of its file system
          type: integer
        Target:
          type: string
        UID:
          type: integer
      type: object
    checkup.Report:
      description: Report is measured when it is asked for. What could not be measured is zero, and named in Warnings.
      properties:
        Began:
          description: by the node's clock
          format: date-time
          type: string
        CgroupVersion:
          type: string
        Conntrack:
          $ref: '#/components/schemas/checkup.Usage'
          description: entries
        Disks:
          items:
            $ref: '#/components/schemas/checkup.Disk'
          type:
            - array
            - "null"
        Ended:
          description: by the node's clock
          format: date-time
          type: string
        Files:
          $ref: '#/components/schemas/checkup.Usage'
          description: descriptors of the daemon
        Kernel:
          description: release
          type: string
        LowLimits:
          additionalProperties:
            type: integer
          description: LowLimits are the sysctls that are lower than a node needs, each with the value that it needs.
          type:
            - object
            - "null"
        Member:
          $ref: '#/components/schemas/checkup.Member'
          description: nil outside a cluster
        Memory:
          $ref: '#/components/schemas/checkup.Usage'
          description: bytes
        MemoryUsers:
          items:
            $ref: '#/components/schemas/checkup.MemoryUser'
          type:
            - array
            - "null"
        MissingCgroups:
          description: controllers
          items:
            type: string
          type:
            - array
            - "null"
        NoRestic:
          description: that program is not installed
          type: boolean
        OutdatedRestic:
          description: its version, if that is too old
          type: string
        RouterConntrack:
          $ref: '#/components/schemas/checkup.Usage'
          description: RouterConntrack is the fullest connection tracking table among the routers of overlay networks.
        Warnings:
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    checkup.Usage:
      description: Usage is how much is left of something. Total is 0 without a limit.
      properties:
        Free:
          type: integer
        Total:
          type: integer
      type: object
    common.ErrorResponse:
      properties:
        message:
          type: string
      type: object
    cronjob.Job:
      description: Job is a cron job with its runs, the oldest first. In a list it has only the last.
      properties:
        Deadline:
          description: 'of a run with all its retries; 0: none'
          format: nanoseconds
          type: integer
        Frozen:
          type: boolean
        History:
          type: integer
        Name:
          type: string
        Next:
          format: date-time
          type: string
        Overlap:
          type: string
        Retries:
          type: integer
        RetryDelay:
          format: nanoseconds
          type: integer
        Runs:
          items:
            $ref: '#/components/schemas/cronjob.Run'
          type:
            - array
            - "null"
        Schedule:
          type: string
        ServiceID:
          type: string
        Stack:
          type: string
        StartDeadline:
          description: 'how late a run may start; 0: any time'
          format: nanoseconds
          type: integer
        Zone:
          type: string
      type: object
    cronjob.Run:
      description: Run is one execution of a job. It is stored as JSON.
      properties:
        Author:
          description: of a run that a person started
          type: string
        Due:
          format: date-time
          type: string
        Ended:
          format: date-time
          type: string
        ExitCode:
          type: integer
        Number:
          type: integer
        Reason:
          type: string
        Started:
          format: date-time
          type: string
        State:
          type: string
        Tasks:
          description: one for each attempt
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    destination.Account:
      description: Account is an S3 service and the key for it.
      properties:
        AccessKey:
          type: string
        CA:
          description: certificates in PEM that are trusted beside the system's
          type: string
        Endpoint:
          type: string
        Region:
          type: string
        SecretKey:
          type: string
        SessionToken:
          type: string
      type: object
    dockervolume.AccessMode:
      properties:
        BlockVolume:
          $ref: '#/components/schemas/dockervolume.TypeBlock'
        MountVolume:
          $ref: '#/components/schemas/dockervolume.TypeMount'
        Scope:
          type: string
        Sharing:
          type: string
      type: object
    dockervolume.CapacityRange:
      properties:
        LimitBytes:
          type: integer
        RequiredBytes:
          type: integer
      type: object
    dockervolume.ClusterVolume:
      properties:
        CreatedAt:
          format: date-time
          type: string
        ID:
          type: string
        Info:
          $ref: '#/components/schemas/dockervolume.Info'
        PublishStatus:
          items:
            $ref: '#/components/schemas/dockervolume.PublishStatus'
          type:
            - array
            - "null"
        Spec:
          $ref: '#/components/schemas/dockervolume.ClusterVolumeSpec'
        UpdatedAt:
          format: date-time
          type: string
        Version:
          $ref: '#/components/schemas/swarm.Version'
      type: object
    dockervolume.ClusterVolumeSpec:
      properties:
        AccessMode:
          $ref: '#/components/schemas/dockervolume.AccessMode'
        AccessibilityRequirements:
          $ref: '#/components/schemas/dockervolume.TopologyRequirement'
        Availability:
          type: string
        CapacityRange:
          $ref: '#/components/schemas/dockervolume.CapacityRange'
        Group:
          type: string
        Secrets:
          items:
            $ref: '#/components/schemas/dockervolume.Secret'
          type:
            - array
            - "null"
      type: object
    dockervolume.CreateRequest:
      properties:
        ClusterVolumeSpec:
          $ref: '#/components/schemas/dockervolume.ClusterVolumeSpec'
        Driver:
          type: string
        DriverOpts:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
        Labels:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
        Name:
          type: string
      type: object
    dockervolume.Info:
      properties:
        AccessibleTopology:
          items:
            $ref: '#/components/schemas/dockervolume.Topology'
          type:
            - array
            - "null"
        CapacityBytes:
          type: integer
        VolumeContext:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
        VolumeID:
          type: string
      type: object
    dockervolume.PublishStatus:
      properties:
        NodeID:
          type: string
        PublishContext:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
        State:
          type: string
      type: object
    dockervolume.Secret:
      properties:
        Key:
          type: string
        Secret:
          type: string
      type: object
    dockervolume.Topology:
      properties:
        Segments:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
      type: object
    dockervolume.TopologyRequirement:
      properties:
        Preferred:
          items:
            $ref: '#/components/schemas/dockervolume.Topology'
          type:
            - array
            - "null"
        Requisite:
          items:
            $ref: '#/components/schemas/dockervolume.Topology'
          type:
            - array
            - "null"
      type: object
    dockervolume.TypeBlock:
      properties: {}
      type: object
    dockervolume.TypeMount:
      properties:
        FsType:
          type: string
        MountFlags:
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    dockervolume.UsageData:
      properties:
        RefCount:
          type: integer
        Size:
          type: integer
      type: object
    dockervolume.Volume:
      properties:
        ClusterVolume:
          $ref: '#/components/schemas/dockervolume.ClusterVolume'
        CreatedAt:
          type: string
        Driver:
          type: string
        Labels:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
        Mountpoint:
          type: string
        Name:
          type: string
        Options:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
        Scope:
          type: string
        Status:
          additionalProperties: {}
          type:
            - object
            - "null"
        UsageData:
          $ref: '#/components/schemas/dockervolume.UsageData'
      type: object
    endpoint.Balance:
      description: Balance is how the tasks are distributed once the moves of a rebalance are done.
      properties:
        Nodes:
          description: Nodes are those that take new tasks.
          items:
            $ref: '#/components/schemas/endpoint.NodeTasks'
          type:
            - array
            - "null"
        Staying:
          description: Staying are the tasks that remain on a node with at least two tasks more than another.
          items:
            $ref: '#/components/schemas/endpoint.StayingTask'
          type:
            - array
            - "null"
      type: object
    endpoint.ClusterImage:
      description: ClusterImage is a name of the cluster with what it means.
      properties:
        At:
          format: date-time
          type: string
        ByManager:
          description: else a registry's word comes first
          type: boolean
        Digest:
          type: string
        How:
          description: 'the verb that gave the name: "load", "build", …'
          type: string
        Name:
          type: string
        NeededBy:
          description: NeededBy says in words what the image is kept for, such as the rollback of a removed stack. Only an image that the answering manager has itself has it.
          type: string
        Node:
          description: hostname of the node where that was done
          type: string
        Nodes:
          description: hostnames of those that have the image
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    endpoint.ClusterLogin:
      description: 'ClusterLogin gives the cluster a credential: a password or a key of the registry''s cloud, the name of a credential helper, or the identity of the managers'' machines in the cloud.'
      properties:
        CloudIdentity:
          type: boolean
        Helper:
          type: string
        Host:
          type: string
        Password:
          type: string
        Username:
          type: string
      type: object
    endpoint.ClusterRegistry:
      description: ClusterRegistry is a registry that the cluster has a credential for. The secret is in no answer.
      properties:
        CloudIdentity:
          description: they, or it, may ask the cloud's metadata address who their machine is
          type: boolean
        Helper:
          description: managers ask docker-credential-HELPER
          type: string
        Host:
          type: string
        UpdatedAt:
          format: date-time
          type: string
        Username:
          type: string
      type: object
    endpoint.File:
      description: File is of any type.
      properties:
        Mode:
          description: 'as fs.FileMode prints it: d is a directory, - a regular file, L a link'
          type: string
        Modified:
          format: date-time
          type: string
        Name:
          type: string
        Size:
          description: bytes
          type: integer
        Target:
          description: of a link
          type: string
      type: object
    endpoint.JoinToken:
      description: JoinToken is a join token that is limited in time or uses. Token itself is only in the answer to its making.
      properties:
        CreatedAt:
          format: date-time
          type: string
        Description:
          type: string
        ExpiresAt:
          format: date-time
          type: string
        ID:
          type: string
        Role:
          type: string
        State:
          description: good, expired, used up, revoked
          type: string
        Token:
          type: string
        Used:
          type: integer
        Uses:
          description: '0: any number'
          type: integer
      type: object
    endpoint.JoinTokenRequest:
      description: JoinTokenRequest asks for a limited join token.
      properties:
        Description:
          type: string
        Role:
          type: string
        TTL:
          description: 'nanoseconds; 0: for ever'
          format: nanoseconds
          type: integer
        Uses:
          description: '0: any number'
          type: integer
      type: object
    endpoint.Listing:
      description: Listing is a directory, sorted by name.
      properties:
        Entries:
          items:
            $ref: '#/components/schemas/endpoint.File'
          type:
            - array
            - "null"
        More:
          description: it has more than the 10,000 that are listed
          type: boolean
      type: object
    endpoint.NetCheckNode:
      description: NetCheckNode is what one node's kernel has otherwise than the record says.
      properties:
        Differences:
          items:
            $ref: '#/components/schemas/endpoint.NetDifference'
          type:
            - array
            - "null"
        Err:
          description: why the node was not compared, or not wholly
          type: string
        Hostname:
          type: string
        Mended:
          description: differences that the node found and mended by itself since its daemon started
          type: integer
        More:
          description: differences beyond those listed
          type: integer
        NodeID:
          type: string
        Took:
          description: seconds
          type: number
      type: object
    endpoint.NetDifference:
      description: NetDifference is one thing that the kernel has otherwise than the record says.
      properties:
        Err:
          type: string
        Kind:
          type: string
        Mended:
          type: boolean
        Object:
          type: string
        Reason:
          $ref: '#/components/schemas/reason.Reason'
        State:
          type: string
        Table:
          type: string
      type: object
    endpoint.NetPath:
      description: NetPath is the way of packets from one node to another, or why a node measured none.
      properties:
        Addr:
          description: where they go, if directly
          type: string
        Delay:
          description: seconds, there and back
          type: number
        Encrypted:
          type: boolean
        Err:
          type: string
        From:
          description: hostnames
          type: string
        Kernel:
          description: by the kernel's WireGuard, at the end From
          type: boolean
        Lost:
          description: probes
          type: integer
        MTU:
          description: 'outer headers included; 0: not measured yet'
          type: integer
        Relay:
          description: the manager that carries them over TCP
          type: string
        Sent:
          description: probes
          type: integer
        To:
          description: hostnames
          type: string
      type: object
    endpoint.NetStatusRow:
      description: NetStatusRow says which version of an endpoint table a node should have and which it has. Each node has one for the mesh.
      properties:
        Addr:
          description: where its tunnels end
          type: string
        Applied:
          type: integer
        Behind:
          description: 'seconds since the desired version is there and not applied; 0: it is applied'
          type: number
        BehindNAT:
          type: boolean
        CannotEncrypt:
          description: why
          type: string
        DelayMillis:
          description: the round trip to the leader, unless the node is near
          type: integer
        Desired:
          type: integer
        Encryption:
          description: 'of the cluster: off, starting, on or stopping'
          type: string
        Err:
          description: why the table could not be applied
          type: string
        Hostname:
          type: string
        Live:
          description: 'the node has a say: drains wait for it'
          type: boolean
        Network:
          description: name
          type: string
        NodeID:
          type: string
        Notes:
          items:
            type: string
          type:
            - array
            - "null"
        OwnAddrs:
          description: the addresses of its devices, if the one that it advertises is not among them
          items:
            type: string
          type:
            - array
            - "null"
        PlainSite:
          description: the site is exempted from encryption
          type: boolean
        Reason:
          description: why it has none
          type: string
        Silent:
          description: 'seconds since the node said something to the leader; -1: not since this leader leads'
          type: number
        Site:
          description: 'The row of the mesh also has:'
          type: string
        Table:
          description: network id, or "mesh"
          type: string
        WaitsFor:
          description: nodes that it does not reach the new way while encryption starts or stops; itself if it has not begun
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    endpoint.NodeBuild:
      description: NodeBuild is a manager, or a worker of an older version.
      properties:
        Hostname:
          type: string
        Level:
          type: integer
        NodeID:
          type: string
        Role:
          type: string
        Version:
          type: string
      type: object
    endpoint.NodeTasks:
      description: NodeTasks counts the replicas on a node. Global services and jobs are left out.
      properties:
        Hostname:
          type: string
        Tasks:
          type: integer
      type: object
    endpoint.RegistryPruneRequest:
      description: RegistryPruneRequest asks for a clean-up.
      properties:
        Age:
          description: nanoseconds
          format: nanoseconds
          type: integer
      type: object
    endpoint.RegistryPruned:
      description: 'RegistryPruned is what a clean-up deleted: NAME@DIGEST.'
      properties:
        Deleted:
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    endpoint.RegistryToken:
      description: RegistryToken lets a client into a node's registry. The secret itself is only in the answer to its making.
      properties:
        CreatedAt:
          format: date-time
          type: string
        Description:
          type: string
        ExpiresAt:
          format: date-time
          type: string
        ID:
          type: string
        ReadOnly:
          description: it may pull, not push or delete
          type: boolean
        SHA256:
          contentEncoding: base64
          description: of the secret
          type:
            - string
            - "null"
        Scope:
          description: '"cluster": every node takes it; "node": this one'
          type: string
        Secret:
          type: string
      type: object
    endpoint.RegistryTokenRequest:
      description: RegistryTokenRequest asks for a token.
      properties:
        Description:
          type: string
        ReadOnly:
          type: boolean
        TTL:
          description: 'nanoseconds; 0: for ever'
          format: nanoseconds
          type: integer
      type: object
    endpoint.Removal:
      description: Removal is what depends on a node that is to leave the cluster, or on the roles of the nodes that stay.
      properties:
        Images:
          description: Images are the cluster's own that a service or a rollback needs, and that no other node has yet, as REPOSITORY@DIGEST.
          items:
            type: string
          type:
            - array
            - "null"
        Services:
          description: Services have a suitable node now, but none that stays and suits them in either role.
          items:
            $ref: '#/components/schemas/endpoint.ServiceAtRisk'
          type:
            - array
            - "null"
        Standbys:
          description: Standbys has each volume with a standby copy.
          items:
            $ref: '#/components/schemas/endpoint.StandbyAtRisk'
          type:
            - array
            - "null"
      type: object
    endpoint.Revision:
      description: Revision is what a service's spec was from a time on.
      properties:
        Adjusts:
          description: 'of the current revision: it differs from the previous spec in replicas or secrets, and not in its version'
          type: boolean
        Author:
          description: the user, the node whose API was used, or "skein" for what managers did by themselves
          type: string
        Changes:
          description: against the revision before, as far as that is kept
          items:
            $ref: '#/components/schemas/jsondiff.Change'
          type:
            - array
            - "null"
        Comment:
          description: the label skein.comment, where it is not that of the revision before
          type: string
        CreatedAt:
          format: date-time
          type: string
        Current:
          type: boolean
        FromOther:
          description: FromOther has the changes against the other revision, if exactly two were asked for.
          items:
            $ref: '#/components/schemas/jsondiff.Change'
          type:
            - array
            - "null"
        LastGood:
          description: 'of the current revision: the last one that worked before it; 0: none; nil: not known'
          type: integer
        Note:
          description: what the managers say of it
          type: string
        Number:
          type: integer
        Spec:
          description: where it was asked for
      type: object
    endpoint.RollbackRequest:
      description: RollbackRequest asks for a revision of a service to be the current one again.
      properties:
        LastGood:
          description: 'LastGood: To is Revision.LastGood, and scaling by hand and rotations since that revision stay.'
          type: boolean
        To:
          type: integer
        Version:
          description: 'of the service it is based on; 0: whatever it is now'
          type: integer
      type: object
    endpoint.ServiceAtRisk:
      description: ServiceAtRisk says where a service can run after a removal.
      properties:
        Constraints:
          items:
            type: string
          type:
            - array
            - "null"
        Name:
          type: string
        Nodes:
          $ref: '#/components/schemas/endpoint.SuitableNodes'
        OnLeavingNode:
          description: OnLeavingNode is set if it has tasks or data on the node that leaves, and on no other.
          type: boolean
        Volume:
          description: Volume ties it to a node that stays.
          type: string
      type: object
    endpoint.StackObject:
      description: StackObject is a service, secret, config or network of a stack.
      properties:
        ID:
          type: string
        Kind:
          type: string
        Name:
          type: string
        Problem:
          description: Problem says why the object is left.
          type: string
      type: object
    endpoint.StackRemoval:
      description: StackRemoval is what one request to remove a stack has done. Both lists are empty if the stack had nothing left.
      properties:
        CanRollBack:
          description: CanRollBack is set if a rollback can bring the stack back.
          type: boolean
        Left:
          description: Left has the objects that could not be removed, such as a network that another stack uses.
          items:
            $ref: '#/components/schemas/endpoint.StackObject'
          type:
            - array
            - "null"
        Removed:
          description: Removed has the services first, then secrets, configs and networks.
          items:
            $ref: '#/components/schemas/endpoint.StackObject'
          type:
            - array
            - "null"
      type: object
    endpoint.StandbyAtRisk:
      description: StandbyAtRisk says where a volume and its standby copy can be after a removal. They need two nodes.
      properties:
        Nodes:
          $ref: '#/components/schemas/endpoint.SuitableNodes'
        OnLeavingNode:
          description: OnLeavingNode is set if the standby copy is on the node that leaves.
          type: boolean
        Volume:
          type: string
      type: object
    endpoint.StateVersion:
      description: StateVersion grows with each change of the cluster's state.
      properties:
        Version:
          type: integer
      type: object
    endpoint.StayingTask:
      description: StayingTask is a task that a rebalance does not move.
      properties:
        Hostname:
          type: string
        Reason:
          type: string
        ServiceName:
          type: string
        Slot:
          type: integer
      type: object
    endpoint.SuitableNodes:
      description: SuitableNodes has the IDs of the nodes that stay and are suitable, by the role that they would need.
      properties:
        AsManager:
          items:
            type: string
          type:
            - array
            - "null"
        AsWorker:
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    endpoint.TaskMove:
      description: TaskMove is a task that should be replaced elsewhere to level the nodes.
      properties:
        FromHostname:
          type: string
        FromNode:
          type: string
        Moving:
          description: it was asked for
          type: boolean
        ServiceID:
          type: string
        ServiceName:
          type: string
        Slot:
          type: integer
        TaskID:
          type: string
        ToHostname:
          description: where it would go now
          type: string
        ToNode:
          description: where it would go now
          type: string
      type: object
    endpoint.UpgradeRequest:
      description: UpgradeRequest ends the time in which the former version of Skein can return.
      properties:
        After:
          description: 'nanoseconds from now on; 0: leave it as it is'
          format: nanoseconds
          type: integer
        Finish:
          description: now
          type: boolean
      type: object
    endpoint.UpgradeStatus:
      description: UpgradeStatus is how far the cluster is with a new version.
      properties:
        Known:
          description: the highest that all managers know
          type: integer
        Level:
          description: feature level of the cluster
          type: integer
        Nodes:
          items:
            $ref: '#/components/schemas/endpoint.NodeBuild'
          type:
            - array
            - "null"
        RisesAt:
          description: when the cluster goes to that by itself
          format: date-time
          type: string
      type: object
    endpoint.VolumeMove:
      description: VolumeMove asks for volumes to be moved to another node, and is answered with the nodes' hostnames.
      properties:
        From:
          description: id or hostname; From may be empty
          type: string
        To:
          description: id or hostname; From may be empty
          type: string
        Volumes:
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    endpoint.VolumeRestored:
      description: VolumeRestored names the volume that a restore has put aside.
      properties:
        Aside:
          type: string
      type: object
    health.App:
      description: App is a stack, or a service that belongs to none.
      properties:
        Conditions:
          description: Conditions are those of its services, volumes, certificates and deploys, the worst first.
          items:
            $ref: '#/components/schemas/health.Condition'
          type:
            - array
            - "null"
        Deploy:
          $ref: '#/components/schemas/health.Deploy'
          description: the latest
        LastBackup:
          description: LastBackup is that of Service, over all its volumes that should have backups.
          format: date-time
          type: string
        Name:
          type: string
        Services:
          items:
            $ref: '#/components/schemas/health.Service'
          type:
            - array
            - "null"
        Stack:
          type: string
        State:
          type: string
        Stopped:
          $ref: '#/components/schemas/project.Stop'
          description: Stopped is set for a stack that is. That does not make it down.
      type: object
    health.ClosedPorts:
      description: ClosedPorts says that no task of a service listens on any of its published TCP targets. These are the details of the code closed-ports.
      properties:
        Fix:
          description: Text explains it, and Fix is the way out.
          type: string
        ListensOn:
          description: ListensOn are other TCP ports that its tasks have opened beyond loopback. Ephemeral ones are left out, unless they are exposed.
          items:
            type: integer
          type:
            - array
            - "null"
        Ports:
          description: Ports are all its published TCP ports.
          items:
            $ref: '#/components/schemas/health.PublishedPort'
          type:
            - array
            - "null"
        Text:
          description: Text explains it, and Fix is the way out.
          type: string
      type: object
    health.Condition:
      description: Condition is a Reason with its object.
      properties:
        Alert:
          description: Alert is the kind of alert that fires if it lasts.
          type: string
        Cause:
          description: Cause names another object whose condition explains this one, as Condition.Subject does.
          type: string
        Code:
          type: string
        DownSince:
          description: DownSince is set in the NodeDown of a node that is marked down.
          format: date-time
          type: string
        Fix:
          description: Fix says what to do, in whole sentences.
          type: string
        HeldUntil:
          description: HeldUntil is set in the NodeDown of a node that fell silent together with many others. Until then it is not marked down, and keeps its tasks.
          format: date-time
          type: string
        Log:
          description: Log is the line of the service's log that tells most, with its credentials hidden.
          type: string
        Object:
          description: its name
          type: string
        ObjectID:
          type: string
        ObjectType:
          description: node, service, stack, volume, certificate or cluster
          type: string
        Stack:
          type: string
        State:
          description: State is how bad it is. Healthy marks advice or a notice, such as a deploy that was rolled back.
          type: string
        Text:
          type: string
      type: object
    health.Deploy:
      description: Deploy is the short form of a project.Deploy.
      properties:
        Author:
          type: string
        ClaimedBy:
          type: string
        Revision:
          type: integer
        Started:
          format: date-time
          type: string
        State:
          type: string
        Stuck:
          description: Stuck says what a deploy waits for that has stopped making progress.
          type: string
        StuckService:
          description: StuckService names the service of which Stuck speaks.
          type: string
      type: object
    health.LostSpread:
      description: LostSpread says that a service asks to be spread over the values of a label, and has no replica at some that could take one. These are the details of the code lost-spread.
      properties:
        Missing:
          description: Missing are the values to which a rebalance would move a replica.
          items:
            type: string
          type:
            - array
            - "null"
        Over:
          description: Over is the service's preference, such as "node.labels.zone".
          type: string
      type: object
    health.PublishedPort:
      description: PublishedPort is a port of the nodes, and the port of the tasks to which it leads.
      properties:
        Published:
          description: '0: each task has another'
          type: integer
        Target:
          type: integer
      type: object
    health.Rates:
      description: Rates are requests a second through all nodes, within the last half minute.
      properties:
        Arrivals:
          type: number
        Completed:
          description: LimitedArrivals came by routes with max-concurrency. Completed ones got a response from a task, and Unplaced ones reached none.
          type: number
        Demand:
          description: Demand is the work that those routes were asked for, as a multiple of the work that was completed. It includes the rest of the pages whose visitors were refused.
          type: number
        LimitedArrivals:
          description: LimitedArrivals came by routes with max-concurrency. Completed ones got a response from a task, and Unplaced ones reached none.
          type: number
        Responses:
          description: below status 500, to clients that were still there
          type: number
        Unplaced:
          description: LimitedArrivals came by routes with max-concurrency. Completed ones got a response from a task, and Unplaced ones reached none.
          type: number
      type: object
    health.Reason:
      description: 'Reason is one thing that is wrong. Its texts may quote a container: escape them for display.'
      properties:
        Alert:
          description: Alert is the kind of alert that fires if it lasts.
          type: string
        Cause:
          description: Cause names another object whose condition explains this one, as Condition.Subject does.
          type: string
        Code:
          type: string
        Fix:
          description: Fix says what to do, in whole sentences.
          type: string
        Log:
          description: Log is the line of the service's log that tells most, with its credentials hidden.
          type: string
        State:
          description: State is how bad it is. Healthy marks advice or a notice, such as a deploy that was rolled back.
          type: string
        Text:
          type: string
      type: object
    health.Risk:
      description: Risk is a node whose loss stops a service.
      properties:
        Cause:
          type: string
        Fix:
          description: Text explains the cause, and Fix is one way out.
          type: string
        Node:
          description: the host name
          type: string
        Slot:
          description: Slot is set if only this replica stops. The others run on without its files.
          type: integer
        Text:
          description: Text explains the cause, and Fix is one way out.
          type: string
      type: object
    health.Service:
      description: Service is the judgement of one.
      properties:
        ClosedPorts:
          $ref: '#/components/schemas/health.ClosedPorts'
          description: ClosedPorts is set if none of its published TCP ports leads to a listener.
        ID:
          type: string
        InheritedMaintenance:
          additionalProperties:
            type: string
          description: InheritedMaintenance has, by host and path, the route whose maintenance covers a route of the service from above.
          type:
            - object
            - "null"
        LastBackup:
          description: LastBackup is the oldest among the last good backups of its volumes; zero if one has none.
          format: date-time
          type: string
        LostSpread:
          $ref: '#/components/schemas/health.LostSpread'
          description: LostSpread is set if a rebalance would bring its replicas to a further zone.
        Name:
          type: string
        Reasons:
          description: those for which it is down first, and advice last
          items:
            $ref: '#/components/schemas/health.Reason'
          type:
            - array
            - "null"
        Running:
          description: tasks; a job wants none
          type: integer
        State:
          type: string
        StopWait:
          $ref: '#/components/schemas/health.StopWait'
          description: StopWait is set while new tasks wait for old ones to stop, except in the first seconds of a stop.
        Stopped:
          description: Stopped says that its stack is.
          type: boolean
        Survival:
          $ref: '#/components/schemas/health.Survival'
          description: Survival is set only on request, and only for a service that has running tasks and is no job.
        Traffic:
          $ref: '#/components/schemas/health.Traffic'
        UnsavedFiles:
          description: UnsavedFiles are the single files of its project that it writes to. No backup has them, whatever LastBackup says.
          items:
            type: string
          type:
            - array
            - "null"
        Unserved:
          additionalProperties:
            type: string
          description: Unserved says, by host and path, why a route does not lead to the service. See NoReplica and PortTaken.
          type:
            - object
            - "null"
        Unsure:
          description: Unsure are the codes that are no reason, and not known to be over either.
          items:
            type: string
          type:
            - array
            - "null"
        Update:
          $ref: '#/components/schemas/health.Update'
          description: Update is set while an update or a rollback is unfinished, if the service should have tasks.
        Wanted:
          description: tasks; a job wants none
          type: integer
      type: object
    health.StopWait:
      description: StopWait says that new tasks of a service cannot start before old ones have stopped. These are the details of the code waits-for-stop.
      properties:
        GraceEnds:
          description: GraceEnds is when the last stop_grace_period of the old tasks ends, if each got its stop signal when it was told to stop. A task with open connections gets the signal later.
          format: date-time
          type: string
        StartFirstHelps:
          description: StartFirstHelps says that the update order start-first is allowed, and would end the wait.
          type: boolean
        Tasks:
          description: Tasks is how many new tasks wait.
          type: integer
        Text:
          description: Text explains the wait.
          type: string
      type: object
    health.Survival:
      description: Survival says what the loss of one machine would do to a service. It is a forecast, and has no effect on the service's State.
      properties:
        Colocated:
          description: Colocated says why all of its several replicas must run on one node, and how to spread them. It is empty if they need not.
          type: string
        Nodes:
          description: Nodes are the host names of the nodes that have its tasks.
          items:
            type: string
          type:
            - array
            - "null"
        Risks:
          description: Risks has one entry for each node whose loss stops the service.
          items:
            $ref: '#/components/schemas/health.Risk'
          type:
            - array
            - "null"
        StartsEmpty:
          description: StartsEmpty lists the paths in its containers whose files a task leaves behind when it fails over.
          items:
            type: string
          type:
            - array
            - "null"
        Survives:
          description: Survives is set if, whichever machine is lost, at least one task runs afterwards, on its data and without a person.
          type: boolean
      type: object
    health.Traffic:
      description: Traffic is what the routes of a service have counted lately.
      properties:
        Errors:
          description: status 500 or above, or no answer
          type: integer
        Median:
          format: nanoseconds
          type: integer
        Rates:
          $ref: '#/components/schemas/health.Rates'
        Requests:
          type: integer
        Statuses:
          additionalProperties:
            type: integer
          description: see route.Statuses
          type:
            - object
            - "null"
        Succeeded:
          description: neither errors, nor redirects, nor among Statuses
          type: integer
      type: object
    health.Update:
      description: Update is an update or a rollback of a service that has not finished. These are the details of the code updating.
      properties:
        Detail:
          description: 'Detail says the same in words. It may quote a container: escape it for display.'
          type: string
        Paused:
          description: Paused says that it goes no further until somebody changes the service. It then has no Wait.
          type: boolean
        Rollback:
          description: Rollback says that the service returns to an earlier version.
          type: boolean
        UpToDate:
          description: UpToDate of the Wanted tasks run the version that it leads to.
          type: integer
        Wait:
          description: 'Wait is what it waits for: node, start, proof, delay, responses, monitor or canary. It is empty between two steps.'
          type: string
        Wanted:
          description: UpToDate of the Wanted tasks run the version that it leads to.
          type: integer
      type: object
    jsondiff.Change:
      description: Change is one field that changed. Old or New is empty where there was, or is, none.
      properties:
        New:
          type: string
        Old:
          type: string
        Path:
          type: string
      type: object
    jsonstream.Error:
      properties:
        code:
          type: integer
        message:
          type: string
      type: object
    jsonstream.Message:
      properties:
        aux: {}
        errorDetail:
          $ref: '#/components/schemas/jsonstream.Error'
        id:
          type: string
        progressDetail:
          $ref: '#/components/schemas/jsonstream.Progress'
        status:
          type: string
        stream:
          type: string
      type: object
    jsonstream.Progress:
      properties:
        current:
          type: integer
        hidecounts:
          type: boolean
        start:
          type: integer
        total:
          type: integer
        units:
          type: string
      type: object
    load.Allowance:
      description: Allowance is what a task gets of one resource; 0 is none.
      properties:
        Limit:
          type: integer
        Reservation:
          type: integer
      type: object
    load.Scaling:
      description: Scaling is the state of an autoscaled service.
      properties:
        Ceiling:
          description: Ceiling is the number beyond which replicas have lately brought no more responses; 0 if none is known.
          type: integer
        Changed:
          format: date-time
          type: string
        Max:
          description: at present, by the schedule
          type: integer
        Min:
          description: at present, by the schedule
          type: integer
        Reason:
          description: why it has this number of replicas
          type: string
        Replicas:
          type: integer
        Running:
          type: integer
        Signals:
          items:
            $ref: '#/components/schemas/load.Signal'
          type:
            - array
            - "null"
      type: object
    load.Signal:
      description: Signal compares one measurement with its target.
      properties:
        Missing:
          description: why Value is unknown or may be too low
          type: string
        Name:
          description: cpu, memory, requests, concurrency, latency, metric or activity
          type: string
        Replicas:
          description: that it asks for
          type: integer
        Target:
          description: CPUs, bytes, requests a second, requests, seconds; Value is for the service, Target for one replica
          type: number
        Text:
          description: the same in words
          type: string
        Value:
          description: CPUs, bytes, requests a second, requests, seconds; Value is for the service, Target for one replica
          type: number
      type: object
    load.Size:
      description: Size is what each task of a service gets, in billionths of a CPU and in bytes. It is stored as JSON.
      properties:
        CPU:
          $ref: '#/components/schemas/load.Allowance'
        Memory:
          $ref: '#/components/schemas/load.Allowance'
      type: object
    load.Sizing:
      description: Sizing is the state of a service whose resources are observed.
      properties:
        Current:
          $ref: '#/components/schemas/load.Size'
        Mode:
          type: string
        PeakCPU:
          description: of any task within the window
          type: integer
        PeakMemory:
          description: of any task within the window
          type: integer
        Reason:
          type: string
        Recommended:
          $ref: '#/components/schemas/load.Size'
          description: zero until something was measured
        Spec:
          $ref: '#/components/schemas/load.Size'
      type: object
    load.Status:
      description: Status is what the leader knows of a service's load.
      properties:
        ID:
          type: string
        Name:
          type: string
        Resources:
          $ref: '#/components/schemas/load.Sizing'
        Scaling:
          $ref: '#/components/schemas/load.Scaling'
        Stack:
          type: string
      type: object
    logspb.AuditEntry:
      description: AuditEntry is a request that changes something, or was refused. Without Time and Node it is a line of the audit log.
      properties:
        Author:
          type: string
        Changes:
          description: Changes are the fields of a node's spec that an update asked to change.
          items:
            $ref: '#/components/schemas/jsondiff.Change'
          type:
            - array
            - "null"
        ClaimedBy:
          description: ClaimedBy is who the client says it is, where Author is no user. It is not verified.
          type: string
        Node:
          type: string
        Object:
          description: its name then
          type: string
        Request:
          description: method and path
          type: string
        Status:
          type: integer
        Time:
          format: date-time
          type: string
      type: object
    logspb.Line:
      description: Line is a line of a task's log.
      properties:
        Node:
          type: string
        Service:
          type: string
        Stack:
          type: string
        Stderr:
          type: boolean
        Task:
          type: string
        Text:
          type: string
        Time:
          format: date-time
          type: string
      type: object
    logspb.ResultOfAuditEntry:
      description: Result is the answer of GET /skein/logs, with Line, and of GET /skein/audit, with AuditEntry.
      properties:
        Items:
          description: the oldest first
          items:
            $ref: '#/components/schemas/logspb.AuditEntry'
          type:
            - array
            - "null"
        More:
          description: older ones were left out
          type: boolean
        Oldest:
          description: Oldest is the time of the oldest line of a task that was searched. It is absent with More, and if a node did not tell it.
          format: date-time
          type: string
        Problems:
          description: nodes that were not searched, or not completely
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    logspb.ResultOfLine:
      description: Result is the answer of GET /skein/logs, with Line, and of GET /skein/audit, with AuditEntry.
      properties:
        Items:
          description: the oldest first
          items:
            $ref: '#/components/schemas/logspb.Line'
          type:
            - array
            - "null"
        More:
          description: older ones were left out
          type: boolean
        Oldest:
          description: Oldest is the time of the oldest line of a task that was searched. It is absent with More, and if a node did not tell it.
          format: date-time
          type: string
        Problems:
          description: nodes that were not searched, or not completely
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    memberset.Member:
      description: Member is one slot of a service.
      properties:
        Due:
          description: Due is set if an update or a drain is to stop it, and Forced if that was asked for with --force.
          type: boolean
        Forced:
          description: Due is set if an update or a drain is to stop it, and Forced if that was asked for with --force.
          type: boolean
        Name:
          description: such as db_etcd.2
          type: string
        Node:
          description: NodeID and Node, a host name, say where it runs or last ran.
          type: string
        NodeID:
          description: NodeID and Node, a host name, say where it runs or last ran.
          type: string
        ServiceID:
          type: string
        Slot:
          type: integer
        State:
          type: string
      type: object
    memberset.Set:
      description: Set is the members that keep copies of the same data.
      properties:
        Members:
          items:
            $ref: '#/components/schemas/memberset.Member'
          type:
            - array
            - "null"
        Name:
          type: string
        Stack:
          type: string
      type: object
    mount.BindOptions:
      properties:
        CreateMountpoint:
          type: boolean
        NonRecursive:
          type: boolean
        Propagation:
          type: string
        ReadOnlyForceRecursive:
          type: boolean
        ReadOnlyNonRecursive:
          type: boolean
      type: object
    mount.ClusterOptions:
      properties: {}
      type: object
    mount.Driver:
      properties:
        Name:
          type: string
        Options:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
      type: object
    mount.ImageOptions:
      properties:
        Subpath:
          type: string
      type: object
    mount.Mount:
      properties:
        BindOptions:
          $ref: '#/components/schemas/mount.BindOptions'
        ClusterOptions:
          $ref: '#/components/schemas/mount.ClusterOptions'
        Consistency:
          type: string
        ImageOptions:
          $ref: '#/components/schemas/mount.ImageOptions'
        ReadOnly:
          type: boolean
        Source:
          type: string
        Target:
          type: string
        TmpfsOptions:
          $ref: '#/components/schemas/mount.TmpfsOptions'
        Type:
          type: string
        VolumeOptions:
          $ref: '#/components/schemas/mount.VolumeOptions'
      type: object
    mount.TmpfsOptions:
      properties:
        Mode:
          type: integer
        Options:
          items:
            items:
              type: string
            type:
              - array
              - "null"
          type:
            - array
            - "null"
        SizeBytes:
          type: integer
      type: object
    mount.VolumeOptions:
      properties:
        DriverConfig:
          $ref: '#/components/schemas/mount.Driver'
        Labels:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
        NoCopy:
          type: boolean
        Subpath:
          type: string
      type: object
    network.ConfigReference:
      properties:
        Network:
          type: string
      type: object
    network.CreateRequest:
      properties:
        Attachable:
          type: boolean
        ConfigFrom:
          anyOf:
            - $ref: '#/components/schemas/network.ConfigReference'
            - type: "null"
        ConfigOnly:
          type: boolean
        Driver:
          type: string
        EnableIPv4:
          type: boolean
        EnableIPv6:
          type: boolean
        IPAM:
          anyOf:
            - $ref: '#/components/schemas/network.IPAM'
            - type: "null"
        Ingress:
          type: boolean
        Internal:
          type: boolean
        Labels:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
        Name:
          type: string
        Options:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
        Scope:
          type: string
      type: object
    network.IPAM:
      properties:
        Config:
          items:
            $ref: '#/components/schemas/network.IPAMConfig'
          type:
            - array
            - "null"
        Driver:
          type: string
        Options:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
      type: object
    network.IPAMConfig:
      properties:
        AuxiliaryAddresses:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
        Gateway:
          type: string
        IPRange:
          type: string
        Subnet:
          type: string
      type: object
    preview.CredentialChange:
      description: 'CredentialChange changes which credentials of a stack its previews may have. A credential is named by where production has it: a variable''s name, secret:NAME, config:NAME, file:PATH or command:SERVICE.'
      properties:
        Allow:
          items:
            type: string
          type:
            - array
            - "null"
        Revoke:
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    preview.Preview:
      description: Preview is one as the API shows it.
      properties:
        Allowed:
          description: KIND:NAME
          items:
            type: string
          type:
            - array
            - "null"
        Author:
          type: string
        Domain:
          type: string
        Ends:
          format: date-time
          type: string
        Hosts:
          items:
            type: string
          type:
            - array
            - "null"
        Idle:
          description: without a request, until it sleeps
          format: nanoseconds
          type: integer
        Lifetime:
          description: from this request to its removal
          format: nanoseconds
          type: integer
        Name:
          type: string
        Of:
          type: string
        Problem:
          description: what its removal waits for
          type: string
        Stack:
          description: 'its own: see StackOf'
          type: string
        State:
          type: string
      type: object
    preview.Request:
      description: Request makes a preview, or renews one. A zero keeps what it has, or gives a new one the default.
      properties:
        Idle:
          description: without a request, until it sleeps
          format: nanoseconds
          type: integer
        Lifetime:
          description: from this request to its removal
          format: nanoseconds
          type: integer
      type: object
    preview.Seed:
      description: Seed asks for a volume of a preview that starts as a backup of another.
      properties:
        At:
          description: the newest backup that is not later
          format: date-time
          type: string
        From:
          type: string
        Volume:
          type: string
      type: object
    preview.SharedCredential:
      description: SharedCredential is a credential of a stack that its previews may have, with who allowed that and when.
      properties:
        Author:
          type: string
        Name:
          type: string
        Time:
          format: date-time
          type: string
      type: object
    project.Bind:
      description: Bind is what a client has found at a path of the project that services bind. Their specs have the bind; the leader, which knows what the stack has bound and written, decides whether the files take its place.
      properties:
        Data:
          type: boolean
        Decided:
          description: Decided is what the Compose file says, if anything.
          type: string
        Empty:
          description: 'Empty: it is a folder that is missing or empty here too, so tasks miss nothing. It is for the same managers.'
          type: boolean
        Files:
          description: Files are those that may travel. Without any, Why says why not, and Data that this is no doubt.
          items:
            $ref: '#/components/schemas/project.File'
          type:
            - array
            - "null"
        Packed:
          $ref: '#/components/schemas/project.Packed'
          description: Packed takes the place of Files that are too large.
        Path:
          description: from the project's directory, such as ./conf
          type: string
        Relative:
          description: 'Relative: the Compose file has Path, so Source depends on where the project is checked out.'
          type: boolean
        Seeds:
          description: Seeds are the files that git tracks in a writable folder. The folder stays a path of the node, which copies them there.
          items:
            $ref: '#/components/schemas/project.File'
          type:
            - array
            - "null"
        Source:
          description: as in the specs
          type: string
        Untracked:
          description: Untracked names some of the other files in that folder.
          items:
            type: string
          type:
            - array
            - "null"
        Why:
          type: string
      type: object
    project.Build:
      description: Build is an image that the files of a stack build, with what it was built from.
      properties:
        Asked:
          description: 'Asked is set for a promoted image: the digest of the inputs that the stack''s own files had for it.'
          type: string
        Image:
          $ref: '#/components/schemas/project.BuiltImage'
        Inputs:
          $ref: '#/components/schemas/project.BuildInputs'
          description: Inputs never leave the managers, since a short value could be guessed from its digest.
        Names:
          description: Names are the stack's names for the image. The first is the one that its service has.
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    project.BuildArg:
      description: BuildArg describes an argument of a build without its value.
      properties:
        Digest:
          description: Digest is that of the value. It is empty for an argument that has none.
          type: string
        FromShell:
          description: FromShell names the variables in it that came from the shell. Rest is the digest of the value with a mark in the place of each.
          items:
            type: string
          type:
            - array
            - "null"
        Rest:
          type: string
      type: object
    project.BuildInputs:
      description: BuildInputs are the settings of a build that a promotion compares.
      properties:
        Args:
          additionalProperties:
            $ref: '#/components/schemas/project.BuildArg'
          type:
            - object
            - "null"
        Platforms:
          description: as the files ask for them, sorted
          items:
            type: string
          type:
            - array
            - "null"
        Target:
          type: string
      type: object
    project.BuiltImage:
      description: BuiltImage describes the index or manifest of an image.
      properties:
        Digest:
          type: string
        MediaType:
          type: string
        Platforms:
          description: such as linux/arm64
          items:
            type: string
          type:
            - array
            - "null"
        Size:
          type: integer
      type: object
    project.Cause:
      description: 'Cause is the first thing that went wrong. Its texts may come from a container: escape them for a terminal.'
      properties:
        EarlierError:
          description: the error above a stack trace that is too long for Logs
          type: string
        ExitCode:
          description: 'nil: no process ended'
          type: integer
        Logs:
          description: the task's last 20 lines
          items:
            type: string
          type:
            - array
            - "null"
        LogsError:
          description: why they could not be read
          type: string
        Message:
          description: complete without the other fields
          type: string
        Node:
          description: name, id, host name
          type: string
        Service:
          description: name, id, host name
          type: string
        Task:
          description: name, id, host name
          type: string
      type: object
    project.Change:
      description: Change is what happens to one object.
      properties:
        Action:
          type: string
        AlreadyUnfit:
          description: AlreadyUnfit is how many of the tasks that no node takes are in slots that have no node before the deploy either.
          type: integer
        Batch:
          description: Batch is how many tasks are replaced at once at most, if that number grows.
          type: integer
        Fields:
          description: of an update
          items:
            $ref: '#/components/schemas/project.Field'
          type:
            - array
            - "null"
        Image:
          description: Image is that of a new service.
          type: string
        Internal:
          description: Internal marks a change that people are not shown, such as that of a secret that stands for a project file.
          type: boolean
        Kind:
          description: network, secret, config, file, service, or backups for the settings of the whole stack
          type: string
        Name:
          type: string
        Ports:
          description: Ports and Routes say, in words, how a new service is reached from outside the cluster.
          items:
            type: string
          type:
            - array
            - "null"
        Routes:
          description: Ports and Routes say, in words, how a new service is reached from outside the cluster.
          items:
            type: string
          type:
            - array
            - "null"
        StopFirst:
          description: 'StopFirst: the order is start-first, but tasks stop before their successors start, since there is no room for an extra one.'
          type: boolean
        Summary:
          description: Summary says what Fields says in the words of the Compose file, such as "image 1.21 → 1.22". Where it is empty, show Fields.
          items:
            type: string
          type:
            - array
            - "null"
        Tasks:
          items:
            $ref: '#/components/schemas/project.TaskChange'
          type:
            - array
            - "null"
      type: object
    project.Check:
      description: 'Check asks what the managers would refuse of services and networks, each by itself. It changes nothing, and needs neither images nor secrets: a client asks it before it builds. The keys are the client''s own.'
      properties:
        Networks:
          additionalProperties:
            $ref: '#/components/schemas/network.CreateRequest'
          type:
            - object
            - "null"
        NewEnvFiles:
          $ref: '#/components/schemas/project.NewEnvFiles'
          description: NewEnvFiles is that of Review. It lets a client meet the gate's rule before it builds images.
        Services:
          additionalProperties:
            $ref: '#/components/schemas/swarm.ServiceSpec'
          description: secrets and configs are named, without ids
          type:
            - object
            - "null"
      type: object
    project.Commit:
      description: Commit is the state of the Git checkout whose code a revision runs.
      properties:
        Dirty:
          description: 'Dirty: the checkout had changes that were not committed.'
          type: boolean
        ID:
          type: string
        Subject:
          type: string
      type: object
    project.CommitChange:
      description: CommitChange names the commit that a deploy would replace, and the one that it brings.
      properties:
        IsOlder:
          description: 'IsOlder: New came before Live. Managers know that only from the stack''s history, so a client with both commits asks Git.'
          type: boolean
        Live:
          $ref: '#/components/schemas/project.Commit'
        New:
          $ref: '#/components/schemas/project.Commit'
      type: object
    project.Deploy:
      description: Deploy is one attempt to change a stack, and a revision in its history.
      properties:
        Author:
          type: string
        Cause:
          $ref: '#/components/schemas/project.Cause'
        ClaimedBy:
          description: 'ClaimedBy is shown in the place of an Author that is only a node. It is not verified: see ClaimHeader.'
          type: string
        Commit:
          $ref: '#/components/schemas/project.Commit'
          description: Commit is that of the code which the revision runs, if it is known.
        Ended:
          format: date-time
          type: string
        Events:
          description: only ever appended to
          items:
            $ref: '#/components/schemas/project.Event'
          type:
            - array
            - "null"
        ID:
          description: see ID
          type: string
        Message:
          type: string
        Revision:
          type: integer
        RoutineNotices:
          description: RoutineNotices are the notices of its plan that are not among Warnings, because an earlier deploy has given them.
          items:
            type: string
          type:
            - array
            - "null"
        Services:
          items:
            $ref: '#/components/schemas/project.Progress'
          type:
            - array
            - "null"
        Source:
          type: string
        Stack:
          type: string
        Started:
          format: date-time
          type: string
        State:
          type: string
        Version:
          description: grows with each change
          type: integer
        Warnings:
          items:
            type: string
          type:
            - array
            - "null"
        Withheld:
          description: Withheld lists the edits that have not reached a node. Warnings has them too, with the fix.
          items:
            $ref: '#/components/schemas/project.WithheldFile'
          type:
            - array
            - "null"
      type: object
    project.EnvFiles:
      description: EnvFiles are those that one stack reads. Their paths count from Folder.
      properties:
        Folder:
          $ref: '#/components/schemas/project.Folder'
        Paths:
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    project.Event:
      description: Event is a line of a deploy's log, such as "Creating service shop_web".
      properties:
        Message:
          type: string
        Routine:
          description: Routine marks a line that only says that an object is being written, which the plan and Deploy.Services show too.
          type: boolean
        Time:
          format: date-time
          type: string
      type: object
    project.Field:
      description: Field is a changed field of a spec. Old or New is empty where there is none. The content of secrets and configs is never shown.
      properties:
        New:
          type: string
        Old:
          type: string
        Path:
          type: string
        Title:
          description: Title names the field for people, where Path is a label that holds a setting.
          type: string
      type: object
    project.File:
      description: File is one file of a Bind.
      properties:
        Content:
          contentEncoding: base64
          type:
            - string
            - "null"
        GID:
          type: integer
        Mode:
          type: integer
        Name:
          description: below the bound folder; empty if the file itself is bound
          type: string
        UID:
          type: integer
      type: object
    project.FileSample:
      description: FileSample describes a file without its content.
      properties:
        Modified:
          description: Unix time in nanoseconds
          type: integer
        Name:
          description: below the bound folder; empty if the file itself is bound
          type: string
        Size:
          type: integer
      type: object
    project.Folder:
      description: Folder says where the first Compose file of a stack is.
      properties:
        InCheckout:
          type: boolean
        Path:
          description: Path counts from the top of the Git checkout if InCheckout is set, and else from where the deploy ran.
          type: string
      type: object
    project.ImageDirectories:
      description: ImageDirectories are the PGDATA that the images of a service have in their own environment.
      properties:
        Deployed:
          description: Deployed is empty if that image has none, or cannot be read.
          type: string
        Next:
          type: string
      type: object
    project.Inputs:
      description: Inputs say which files of which project a stack is deployed from. Paths have slashes, and count from Folder.
      properties:
        EnvFiles:
          description: Files has the paths of -f, and EnvFiles those of --env-file. A deploy without that flag repeats them.
          items:
            type: string
          type:
            - array
            - "null"
        EnvFilesDigest:
          description: EnvFilesDigest is the same for two stacks whose --env-file names the same files, also outside the project. A pipe has none.
          type: string
        Files:
          description: Files has the paths of -f, and EnvFiles those of --env-file. A deploy without that flag repeats them.
          items:
            type: string
          type:
            - array
            - "null"
        Folder:
          $ref: '#/components/schemas/project.Folder'
        HasReadDotEnv:
          description: HasReadDotEnv is set if this or an earlier deploy has taken values from .env.
          type: boolean
        Project:
          description: Project is the name of the Compose project. Staging and production have the same.
          type: string
        ReadEnvFiles:
          description: 'ReadEnvFiles has the env files that the stack takes values from: .env, those of --env-file and those of env_file.'
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    project.KeptFiles:
      description: KeptFiles says whether a Packed needs no upload.
      properties:
        Stored:
          type: boolean
      type: object
    project.LocalFiles:
      description: LocalFiles says that a client has files at the path of a Bind. By their samples, a node can tell whether it has the same.
      properties:
        Built:
          description: Built are samples of a folder such as dist, which stays behind although the bind gets the files that git tracks.
          items:
            $ref: '#/components/schemas/project.FileSample'
          type:
            - array
            - "null"
        BuiltFolder:
          description: BuiltFolder is that folder's name below the bound one.
          type: string
        LacksReadOnly:
          description: LacksReadOnly says that only a missing :ro keeps the files from being uploaded.
          type: boolean
        Oversized:
          description: SeedsFailed says that the files which git tracks there are past the limits for seeds, or cannot be read. There may be no Samples then. Clients and managers of 0.16.0 know it by its name in JSON.
          type: boolean
        Path:
          description: Path is that of the Bind.
          type: string
        Samples:
          description: Samples are the newest file and the oldest.
          items:
            $ref: '#/components/schemas/project.FileSample'
          type:
            - array
            - "null"
        Source:
          description: Source is where the client has the files. The Bind may stand for another path of the nodes.
          type: string
      type: object
    project.Lock:
      description: Lock refuses deploys and the removal of a stack, until somebody unlocks it.
      properties:
        Author:
          type: string
        Message:
          type: string
        Time:
          format: date-time
          type: string
      type: object
    project.NewEnvFile:
      description: NewEnvFile is one of NewEnvFiles. If neither flag is set, it is read by default.
      properties:
        IsOfService:
          description: IsTyped is set if this command names the file with --env-file, and IsOfService if a service has it under env_file.
          type: boolean
        IsTyped:
          description: IsTyped is set if this command names the file with --env-file, and IsOfService if a service has it under env_file.
          type: boolean
        Path:
          type: string
      type: object
    project.NewEnvFiles:
      description: NewEnvFiles are the env files that a stack would take values from for the first time, except for those that are shared on purpose.
      properties:
        ComposeFiles:
          description: ComposeFiles are those of -f that the stack does not remember, if the command names no stack. They are judged by the same rule.
          items:
            type: string
          type:
            - array
            - "null"
        EnvFilesDigest:
          description: see Inputs
          type: string
        Files:
          items:
            $ref: '#/components/schemas/project.NewEnvFile'
          type:
            - array
            - "null"
        Folder:
          $ref: '#/components/schemas/project.Folder'
        Project:
          description: see Inputs
          type: string
      type: object
    project.NodeLabels:
      description: NodeLabels asks for the plan of a change to a node's labels.
      properties:
        Labels:
          additionalProperties:
            type: string
          description: Labels are all that the node would have.
          type:
            - object
            - "null"
      type: object
    project.OthersImages:
      description: OthersImages tells a client which names of images a stack must leave to other stacks.
      properties:
        Partial:
          description: Partial is set for users who are no admins. They learn only of the repositories that the stack itself runs.
          type: boolean
        Repositories:
          description: Repositories are run by another stack that builds them, or that belongs to the same Compose project.
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    project.Packed:
      description: Packed is a bound path whose files are uploaded before the deploy, and mounted as an image of the stack.
      properties:
        Digest:
          type: string
        IsFile:
          type: boolean
        Size:
          type: integer
      type: object
    project.Plan:
      description: Plan is what a deploy would do. It has no Changes if the stack is as it should be.
      properties:
        Changes:
          items:
            $ref: '#/components/schemas/project.Change'
          type:
            - array
            - "null"
        Commits:
          $ref: '#/components/schemas/project.CommitChange'
          description: Commits is set if the live commit and the new one are both known, and differ. It is no part of Digest.
        Digest:
          description: 'Digest stands for the project and the plan: see Options.Plan.'
          type: string
        Held:
          description: Held says, in the plan of a drain, why members of sets would stay on the node unless it is forced. Warnings has these too.
          items:
            type: string
          type:
            - array
            - "null"
        Notices:
          description: Notices has the texts of Warnings with their severities, the gravest first.
          items:
            $ref: '#/components/schemas/project.PlanNotice'
          type:
            - array
            - "null"
        Rollout:
          description: Rollout says in words in which order running tasks are replaced, for how long two versions run, and which paths get test requests.
          type: string
        Stack:
          type: string
        Volumes:
          description: Volumes has those of the services that change, those that are left unused, and those whose data is split.
          items:
            $ref: '#/components/schemas/volume.Planned'
          type:
            - array
            - "null"
        WaitForAnonymous:
          description: WaitForAnonymous lists the services whose tasks wait for what they write to anonymous volumes, other than caches.
          items:
            type: string
          type:
            - array
            - "null"
        Warnings:
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    project.PlanNotice:
      description: PlanNotice is something that a person should read before a plan is applied.
      properties:
        AboutData:
          description: AboutData marks a notice about volumes, bound paths or backups.
          type: boolean
        Allow:
          description: 'Allow is the name that lifts the refusal, if it can be lifted: see Risk.'
          type: string
        Code:
          description: 'Code names the rule behind such a refusal. "other-data" is no refusal: a person should confirm that rollback.'
          type: string
        Refuses:
          description: Refuses marks the reason for which managers will not apply the plan.
          type: boolean
        Routine:
          description: Routine marks a notice about a state that the stack's last deploy has reported already. People are shown it only if they ask.
          type: boolean
        Severity:
          type: string
        Text:
          type: string
      type: object
    project.PortRange:
      description: PortRange has the ports from First to Last.
      properties:
        First:
          type: integer
        Last:
          type: integer
        Protocol:
          type: string
      type: object
    project.Progress:
      description: Progress is how far one service of a deploy is.
      properties:
        Action:
          description: 'empty: unchanged'
          type: string
        Detail:
          description: what it waits for
          type: string
        Name:
          type: string
        Pace:
          description: Pace is why its rolling update waits although nothing is wrong, such as for the first new task. It is not stored.
          type: string
        Ready:
          description: tasks
          type: integer
        State:
          type: string
        Wanted:
          description: tasks
          type: integer
      type: object
    project.Project:
      description: Project is a stack as it should be. All names are full ones, such as shop_web, and all objects have the stack's label.
      properties:
        Backup:
          additionalProperties:
            type: string
          description: Backup has the keys of x-skein.backup at the top of the files, as backup.Settings. Without any, the stack's settings stay. It is nil if the files do not mention them.
          type:
            - object
            - "null"
        Binds:
          description: Binds are the paths of the project that services bind.
          items:
            $ref: '#/components/schemas/project.Bind'
          type:
            - array
            - "null"
        Checked:
          description: Checked is the Digest of the Stored specs against which a user's rights were checked. Clients leave it out.
          type: string
        Configs:
          items:
            $ref: '#/components/schemas/swarm.SecretSpec'
          type:
            - array
            - "null"
        Force:
          description: 'Force replaces healthy members of a set although others are missing: see package memberset.'
          type: boolean
        Key:
          description: 'Key is a random word that makes the request safe to repeat: it returns the deploy that the key has started.'
          type: string
        MaskingHooks:
          description: MaskingHooks has the keys of the files' services that may run only in previews, whether or not they are among Services. It is nil if the client does not say.
          items:
            type: string
          type:
            - array
            - "null"
        Message:
          type: string
        Networks:
          description: Networks, Secrets and Configs are the stack's own. External ones are only named, by the services that use them.
          items:
            $ref: '#/components/schemas/network.CreateRequest'
          type:
            - array
            - "null"
        NoRollback:
          description: NoRollback leaves a failed deploy as it is.
          type: boolean
        Notify:
          description: Notify lists URLs to which the start and the verdict of the stack's deploys are posted. They are never shown.
          items:
            type: string
          type:
            - array
            - "null"
        Plan:
          description: 'Plan is the Digest of the plan that was agreed to; empty: whatever is needed.'
          type: string
        Promotion:
          $ref: '#/components/schemas/project.Promotion'
          description: Promotion is nil unless the images are those of another stack.
        Protected:
          description: Protected lists the ids of secrets and configs whose content that user may not change, separated by spaces.
          type: string
        Prune:
          description: Prune removes the stack's services that are not listed.
          type: boolean
        RestoreSecrets:
          description: RestoreSecrets names the secrets that may get a content again which "secret update" has replaced.
          items:
            type: string
          type:
            - array
            - "null"
        Review:
          $ref: '#/components/schemas/project.Review'
          description: Review takes the place of the query `review`, and may be larger. A daemon of 0.16.0 refuses a project that has it.
        RunJobs:
          description: RunJobs runs unchanged jobs again, as docker stack deploy does.
          type: boolean
        Secrets:
          items:
            $ref: '#/components/schemas/swarm.SecretSpec'
          type:
            - array
            - "null"
        Services:
          items:
            $ref: '#/components/schemas/project.Service'
          type:
            - array
            - "null"
        Source:
          $ref: '#/components/schemas/project.Source'
          description: Source becomes part of the stack's Record.
        Supersede:
          description: Supersede ends a deploy in progress instead of being refused.
          type: boolean
        Timeout:
          description: Timeout bounds the deploy. Without one it fails after ten minutes without progress.
          format: nanoseconds
          type: integer
      type: object
    project.Promotion:
      description: Promotion has a project run the images that another stack has built. The deploy gives them the project's names for its builds.
      properties:
        Builds:
          additionalProperties:
            $ref: '#/components/schemas/project.Build'
          description: Builds are those that the project's files ask for, by the key of the service. Their Image is ignored.
          type:
            - object
            - "null"
        From:
          description: From is a Release.Deploy.
          type: string
      type: object
    project.Record:
      description: Record is what the cluster keeps of an app beside its deploys. Only those who may deploy the stack get it.
      properties:
        AskedEnv:
          additionalProperties:
            items:
              type: string
            type:
              - array
              - "null"
          description: AskedEnv has, by service, the environment that the deploy of Source has asked for. It has the jobs, which no rollback writes, and all services if that deploy has not succeeded. It is set only if the request asks for credentials.
          type:
            - object
            - "null"
        EnvFilesByProject:
          additionalProperties:
            items:
              $ref: '#/components/schemas/project.EnvFiles'
            type:
              - array
              - "null"
          description: EnvFilesByProject has the env files of the deployed stacks, by the NameDigest of their project. A client keeps them out of its images.
          type:
            - object
            - "null"
        OthersImages:
          $ref: '#/components/schemas/project.OthersImages'
          description: OthersImages has the names that a build for this stack must not move.
        PastBuilds:
          additionalProperties:
            items:
              type: string
            type:
              - array
              - "null"
          description: PastBuilds has, by the key of a service, the repositories in which the revisions of the stack's history have built or promoted it.
          type:
            - object
            - "null"
        Previews:
          description: Previews are the variables that were set for the stack's previews.
          items:
            $ref: '#/components/schemas/project.Variable'
          type:
            - array
            - "null"
        Purged:
          description: 'Purged: the stack was removed with its volumes, so its next deploy neither keeps nor protects the values of the last one.'
          type: boolean
        RemovedEnv:
          additionalProperties:
            items:
              type: string
            type:
              - array
              - "null"
          description: RemovedEnv has, by service, the environment that a removed stack last had, unless it is Purged. It is set only if the request asks for credentials.
          type:
            - object
            - "null"
        Scopes:
          additionalProperties:
            type: string
          description: Scopes has the variables that Compose files of the stack have named since they were set.
          type:
            - object
            - "null"
        Source:
          $ref: '#/components/schemas/project.Source'
          description: Source is that of the revision in force; nil if no client has sent one.
        Stack:
          type: string
        TakesDetails:
          description: TakesDetails is always true. Without it, a client of 0.16.0 leaves Source.Remarks, Inputs, Commit and more out of a project.
          type: boolean
        UnfilledBinds:
          description: UnfilledBinds has the paths of the project, such as "dist", that were deployed without files and still count as new binds.
          items:
            type: string
          type:
            - array
            - "null"
        Variables:
          description: Variables are those that were set for the stack and those that its last deploy took from a folder, by name. A preview has those that were set for previews here, and never production's.
          items:
            $ref: '#/components/schemas/project.Variable'
          type:
            - array
            - "null"
        Version:
          description: 'Version grows with each change of the variables that were set for the stack: see Source.Basis.'
          type: integer
      type: object
    project.Refusals:
      description: 'Refusals answers a Check: the reason, by the key of each object that would be refused.'
      properties:
        Labels:
          additionalProperties:
            type: string
          description: Labels has, for each service that is refused because of a setting, its label or group.
          type:
            - object
            - "null"
        Networks:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
        Risks:
          description: Risks are those that a plan would find in NewEnvFiles.
          items:
            $ref: '#/components/schemas/project.Risk'
          type:
            - array
            - "null"
        Services:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
      type: object
    project.Release:
      description: Release is what the last good revision of a stack offers to a promotion.
      properties:
        Commit:
          $ref: '#/components/schemas/project.Commit'
        Deploy:
          description: Deploy is the id of that revision, such as staging.7.
          type: string
        Images:
          additionalProperties:
            $ref: '#/components/schemas/project.BuiltImage'
          description: Images are the built images, by the key of the service.
          type:
            - object
            - "null"
        Ports:
          additionalProperties:
            type: string
          description: Ports has the label skein.routes.port of the services that run a built image, by their keys.
          type:
            - object
            - "null"
        Pulled:
          description: Pulled has the keys of the services that have the key build, and run an image that no deploy has built.
          items:
            type: string
          type:
            - array
            - "null"
        ShellVariables:
          description: ShellVariables names the variables that build arguments had from the shell.
          items:
            type: string
          type:
            - array
            - "null"
        Values:
          additionalProperties:
            type: string
          description: Values are theirs, apart from credentials. Only those who may deploy the stack get them.
          type:
            - object
            - "null"
      type: object
    project.RememberedSource:
      description: RememberedSource has the values that a source had while they were deployed.
      properties:
        Digests:
          additionalProperties:
            items:
              type: string
            type:
              - array
              - "null"
          type:
            - object
            - "null"
        ID:
          type: string
        User:
          description: User is empty in a Record for the sources of the caller.
          type: string
      type: object
    project.Review:
      description: 'Review is what a client tells the gate beside its project: what the user allows, and the facts that managers cannot see.'
      properties:
        BeforeBuilds:
          description: BeforeBuilds asks a plan for nothing but the refusals of binds that are certain. Its services may lack their images.
          type: boolean
        CheckoutCommit:
          description: CheckoutCommit is the ID of the commit that a promotion has its files from. Its Source has the commit of the images.
          type: string
        ImageDirectories:
          additionalProperties:
            $ref: '#/components/schemas/project.ImageDirectories'
          description: ImageDirectories has the services whose database may get another directory, if their next image has a PGDATA.
          type:
            - object
            - "null"
        ImageVolumes:
          additionalProperties:
            items:
              type: string
            type:
              - array
              - "null"
          description: ImageVolumes has, for each service that gives up a mount or gets another image, the paths that its image declares as volumes. The list is nil if they are not known.
          type:
            - object
            - "null"
        LocalFiles:
          description: LocalFiles describes the binds at which the client has files.
          items:
            $ref: '#/components/schemas/project.LocalFiles'
          type:
            - array
            - "null"
        NewEnvFiles:
          $ref: '#/components/schemas/project.NewEnvFiles'
          description: NewEnvFiles are compared with the env files of other stacks, which only the managers may see.
        PublicOnPurpose:
          additionalProperties:
            items:
              $ref: '#/components/schemas/project.PortRange'
            type:
              - array
              - "null"
          description: PublicOnPurpose has, by service, the ports of its containers that the files publish on "0.0.0.0" or "[::]". A spec does not tell them from ports without an address.
          type:
            - object
            - "null"
        Risks:
          description: Risks are those that only the files show, such as a key that is dropped.
          items:
            $ref: '#/components/schemas/project.Risk'
          type:
            - array
            - "null"
        SingleFiles:
          description: SingleFiles has the Path of each Bind that is a file, and no folder.
          items:
            type: string
          type:
            - array
            - "null"
        Supply:
          $ref: '#/components/schemas/project.Supply'
          description: Supply is nil from a client that does not say where its values come from.
        WithoutPullPolicy:
          description: 'WithoutPullPolicy names the services that get another image, although their files neither build it nor have a pull_policy. It is empty where that key would not count: with Docker''s reader, and with --resolve-image.'
          items:
            type: string
          type:
            - array
            - "null"
        WritesRestartAlways:
          description: 'WritesRestartAlways says that some service has "restart: always" or "unless-stopped". New services without that key may then end.'
          type: boolean
      type: object
    project.Risk:
      description: Risk is a change by which a plan abandons or endangers something. The managers refuse the plan unless its Name is allowed.
      properties:
        Cause:
          description: Cause says what would happen, and Fix how to avoid it. Neither ends with a full stop.
          type: string
        Code:
          description: Code is empty from a client of 0.16.0.
          type: string
        Fix:
          description: Cause says what would happen, and Fix how to avoid it. Neither ends with a full stop.
          type: string
        Name:
          description: Name is the very thing at stake, such as a volume or a host. So a flag that is left in a pipeline allows nothing else.
          type: string
      type: object
    project.Rollback:
      description: Rollback asks for an earlier revision of a stack. Hooks and other jobs do not run.
      properties:
        Checked:
          description: Checked is the Digest of the Stored specs against which a user's rights were checked. Clients leave it out.
          type: string
        Force:
          description: 'Force replaces healthy members of a set although others are missing: see package memberset.'
          type: boolean
        Key:
          description: 'Key is a random word that makes the request safe to repeat: it returns the deploy that the key has started.'
          type: string
        Message:
          type: string
        NoRollback:
          description: NoRollback leaves a failed deploy as it is.
          type: boolean
        Plan:
          description: 'Plan is the Digest of the plan that was agreed to; empty: whatever is needed.'
          type: string
        Protected:
          description: Protected lists the ids of secrets and configs whose content that user may not change, separated by spaces.
          type: string
        Supersede:
          description: Supersede ends a deploy in progress instead of being refused.
          type: boolean
        Timeout:
          description: Timeout bounds the deploy. Without one it fails after ten minutes without progress.
          format: nanoseconds
          type: integer
        To:
          description: '0: the last good one that differs from the current one'
          type: integer
      type: object
    project.RollbackChoices:
      description: RollbackChoices are the revisions that a stack can return to.
      properties:
        Default:
          description: Default is where a rollback that names no revision goes. Without one, such a rollback is refused.
          type: integer
        Good:
          description: Good lists the revisions that have worked, apart from the one in force. The newest is first.
          items:
            type: integer
          type:
            - array
            - "null"
      type: object
    project.Service:
      description: Service is a service of a project. Its spec names networks, secrets and configs; managers fill in their ids, and keep ForceUpdate.
      properties:
        Batches:
          description: Batches lets a start-first update replace more and more tasks at once.
          type: boolean
        DefaultOrder:
          description: 'DefaultOrder: the files name no update order, so start-first may give way to stop-first where there is no room.'
          type: boolean
        DependsOn:
          additionalProperties:
            type: string
          description: DependsOn maps names of the project's services to conditions.
          type:
            - object
            - "null"
        RegistryAuth:
          description: RegistryAuth is encoded as the header X-Registry-Auth.
          type: string
        Spec:
          $ref: '#/components/schemas/swarm.ServiceSpec'
      type: object
    project.ServiceVerdict:
      description: ServiceVerdict is how the change of one service stands.
      properties:
        Cause:
          $ref: '#/components/schemas/project.Cause'
        Change:
          description: Change is the kind that was judged.
          type: string
        OvertakenBy:
          description: OvertakenBy is the revision that has given a third value to a field of an update, before its version was out. State then tells how the later rollout stands.
          type: integer
        Ready:
          description: replicas that run or have completed
          type: integer
        Retryable:
          description: the update is paused, and an unchanged write tries it again
          type: boolean
        State:
          type: string
        Stopping:
          description: removed tasks that the verdict waits for
          type: integer
        Unconfirmed:
          description: removed tasks on nodes that are down, which may still run
          type: integer
        Waiting:
          description: what holds up the change, if that is known
          type: string
        Wanted:
          description: replicas
          type: integer
        Warnings:
          description: what a change that has succeeded leaves missing, and who has overtaken an update
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    project.Source:
      description: 'Source is what a project was made from. It is stored with the deploy: add fields, change none.'
      properties:
        Author:
          description: 'The leader sets the rest: the deploy that sent the files, with its author and time.'
          type: string
        Basis:
          description: Basis is the Record.Version that the files were read with. The leader refuses a project that has missed a change.
          type: integer
        Builds:
          additionalProperties:
            $ref: '#/components/schemas/project.Build'
          description: Builds has the images that the files have built, by the key of the service. The leader adds those that an earlier deploy has built.
          type:
            - object
            - "null"
        Built:
          description: Built names the services whose images the files build. ReadsDotEnv names those that have .env as an env_file.
          items:
            type: string
          type:
            - array
            - "null"
        Commit:
          $ref: '#/components/schemas/project.Commit'
        Deploy:
          description: 'The leader sets the rest: the deploy that sent the files, with its author and time.'
          type: string
        Files:
          description: Files are the Compose files that the user named, as they were written. Those that they include or extend are not among them.
          items:
            $ref: '#/components/schemas/project.SourceFile'
          type:
            - array
            - "null"
        HiddenImages:
          additionalProperties:
            type: string
          description: HiddenImages has, by name, the digest of a registry's image to which a deploy was allowed to prefer the cluster's.
          type:
            - object
            - "null"
        Ignored:
          additionalProperties:
            type: string
          description: Ignored has digests of the last values of the folder that were overridden, by "NAME", or "NAME SERVICE" for a key of an environment. Shadowed has the values of env files that the shell has overridden. Both are hidden like Values.
          type:
            - object
            - "null"
        ImagesFrom:
          description: ImagesFrom is the revision of another stack that they were taken from, if any. The leader sets it.
          type: string
        Inputs:
          $ref: '#/components/schemas/project.Inputs'
        Kept:
          description: Kept names the Values that were taken from the Record because the folder lacks them. Overridden names those for which the folder has another value than the one that was set.
          items:
            type: string
          type:
            - array
            - "null"
        Memory:
          $ref: '#/components/schemas/project.ValueMemory'
          description: Memory is set by the leader, from the Supply of this deploy and of earlier ones.
        Origins:
          additionalProperties:
            type: string
          description: Origins says where Values came from, as far as that is known. It is nil if the client does not say. It also has "--profile=NAME" for each of Profiles that the stack remembers.
          type:
            - object
            - "null"
        Outdated:
          description: 'Outdated: a client that sends no files has deployed since, such as docker stack deploy.'
          type: boolean
        Overridden:
          description: Kept names the Values that were taken from the Record because the folder lacks them. Overridden names those for which the folder has another value than the one that was set.
          items:
            type: string
          type:
            - array
            - "null"
        Profiles:
          items:
            type: string
          type:
            - array
            - "null"
        ReadsDotEnv:
          description: Built names the services whose images the files build. ReadsDotEnv names those that have .env as an env_file.
          items:
            type: string
          type:
            - array
            - "null"
        Remarks:
          description: Remarks has a digest of each warning and ignored key of the files, so that the next deploy does not repeat them.
          items:
            type: string
          type:
            - array
            - "null"
        Reported:
          description: Reported names those of Overridden whose ignored values an earlier deploy had too. It is not stored.
          items:
            type: string
          type:
            - array
            - "null"
        Repositories:
          additionalProperties:
            type: string
          description: Repositories has, for each repository that the files build in, the one that this stack uses. It is empty for a stack that has its project's name.
          type:
            - object
            - "null"
        Shadowed:
          additionalProperties:
            type: string
          description: Ignored has digests of the last values of the folder that were overridden, by "NAME", or "NAME SERVICE" for a key of an environment. Shadowed has the values of env files that the shell has overridden. Both are hidden like Values.
          type:
            - object
            - "null"
        Time:
          format: date-time
          type: string
        Uses:
          items:
            $ref: '#/components/schemas/project.Use'
          type:
            - array
            - "null"
        Values:
          additionalProperties:
            type: string
          description: Values has the variables that Uses refer to, unless they were unset. A Record has them only if the request asks for credentials. It also has COMPOSE_PROFILES, with those of Profiles that an env file names.
          type:
            - object
            - "null"
      type: object
    project.SourceFile:
      description: SourceFile is a Compose file, before its variables are replaced.
      properties:
        Name:
          type: string
        Text:
          type: string
      type: object
    project.Stack:
      description: Stack is what managers keep of a stack beside its deploys.
      properties:
        Commit:
          $ref: '#/components/schemas/project.Commit'
          description: Commit is the one that is live. After a deploy that was rolled back, it is that of an earlier one.
        Latest:
          description: id of the newest deploy
          type: string
        Lock:
          $ref: '#/components/schemas/project.Lock'
        RefusedActions:
          description: RefusedActions are those that anybody would be refused now, because the stack is stopped or locked.
          items:
            type: string
          type:
            - array
            - "null"
        Removable:
          description: Removable counts the services, secrets, configs and networks that such a removal would take.
          type: integer
        RemovalNotices:
          description: RemovalNotices say what the stack's removal would mean for services outside it, if the query has `removing`.
          items:
            $ref: '#/components/schemas/project.PlanNotice'
          type:
            - array
            - "null"
        Rollback:
          $ref: '#/components/schemas/project.RollbackChoices'
          description: Rollback is set if the query has `rollback=true`.
        SecretsKept:
          description: SecretsKept names the secrets that were rotated in the cluster, if that removal would keep them.
          items:
            type: string
          type:
            - array
            - "null"
        SecretsLost:
          description: SecretsLost names them if it would delete them, as it does with `purge=1`.
          items:
            type: string
          type:
            - array
            - "null"
        Stack:
          type: string
        Stopped:
          $ref: '#/components/schemas/project.Stop'
      type: object
    project.Stop:
      description: Stop says that a stack is stopped.
      properties:
        By:
          type: string
        Since:
          format: date-time
          type: string
      type: object
    project.StopProgress:
      description: StopProgress is how far the stop or the start of a stack has come.
      properties:
        Services:
          description: 'Services has, sorted by name, each service with its state: Waiting for its turn, Running, Succeeded, or in a start Failed. In a stop, Ready counts the tasks that have yet to end.'
          items:
            $ref: '#/components/schemas/project.Progress'
          type:
            - array
            - "null"
        Stopped:
          $ref: '#/components/schemas/project.Stop'
          description: Stopped is nil for a stack that runs or is starting.
        Warnings:
          description: Warnings name the storage that a start may not bring back.
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    project.SuppliedValues:
      description: SuppliedValues names values of the project that one source has too. A value that two sources have is listed for both.
      properties:
        Committed:
          description: Committed names those whose values are in the checkout's commit.
          items:
            type: string
          type:
            - array
            - "null"
        File:
          description: File is the env_file that has the keys, and Service one that gets them from there.
          type: string
        Kind:
          type: string
        Names:
          description: Names are those of the variables, keys or secrets.
          items:
            type: string
          type:
            - array
            - "null"
        Rotated:
          description: Rotated names those that replace the value of "skein env set".
          items:
            type: string
          type:
            - array
            - "null"
        Service:
          description: File is the env_file that has the keys, and Service one that gets them from there.
          type: string
        Source:
          description: Source identifies the source among those of the request's author.
          type: string
      type: object
    project.Supply:
      description: Supply is the part of a Review that says where values come from. It has no values and no digests, since it is sent in a query.
      properties:
        After:
          description: After is the Source.Deploy whose values the client has compared its own with. It is empty for a new stack.
          type: string
        Values:
          items:
            $ref: '#/components/schemas/project.SuppliedValues'
          type:
            - array
            - "null"
      type: object
    project.TaskChange:
      description: TaskChange is what happens to Count tasks of a service.
      properties:
        Action:
          type: string
        Count:
          type: integer
        From:
          description: host names
          type: string
        To:
          description: host names
          type: string
        Unfit:
          description: Unfit is the scheduler's reason why no node takes them.
          type: string
        WrongPlatform:
          description: WrongPlatform says that they are Unfit because their image is for another platform than the nodes that could take them.
          type: boolean
      type: object
    project.Turn:
      description: Turn is where a client stands among those that wait to deploy a stack.
      properties:
        Ahead:
          description: clients before it
          type: integer
        Busy:
          description: that deploy is in progress
          type: boolean
        Latest:
          description: id of the stack's newest deploy, if any
          type: string
      type: object
    project.Use:
      description: Use is a place in the Compose files that a variable can feed.
      properties:
        Bare:
          description: 'Bare: the key has no value in the file, so it has none in the environment while its variable is unset.'
          type: boolean
        File:
          type: string
        Key:
          type: string
        Kind:
          type: string
        Object:
          description: the full name of the service, secret or config
          type: string
        Split:
          description: 'Split: the command is one string, which is split into words after its variables are replaced.'
          type: boolean
        Text:
          description: Text is as in the file, such as postgres://app:${PASSWORD}@db. Only a command has several words.
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    project.ValueMemory:
      description: ValueMemory is what a stack remembers of its deployed values. Its maps have the names of variables.Named as keys, and digests as values, the newest first. It is hidden like Source.Values.
      properties:
        Committed:
          additionalProperties:
            items:
              type: string
            type:
              - array
              - "null"
          description: Committed has the values that were seen in a commit.
          type:
            - object
            - "null"
        Sources:
          description: Sources begins with the one that has deployed last.
          items:
            $ref: '#/components/schemas/project.RememberedSource'
          type:
            - array
            - "null"
      type: object
    project.Variable:
      description: Variable is one variable of an app.
      properties:
        Author:
          type: string
        ByOtherDeployer:
          description: 'ByOtherDeployer: it was set by somebody else than the caller, who is no admin and may have fewer grants.'
          type: boolean
        Changed:
          format: date-time
          type: string
        IfUnset:
          description: IfUnset says, for each place at which the stored files still use it, what that would get without it.
          items:
            type: string
          type:
            - array
            - "null"
        IsCredential:
          description: 'IsCredential: it is a deployed credential, which no VariableChange may set to an empty value.'
          type: boolean
        Name:
          type: string
        Origin:
          type: string
        Pending:
          description: UsedBy names the services, secrets and configs that it feeds. Pending names those that do not have this value yet.
          items:
            type: string
          type:
            - array
            - "null"
        Services:
          description: 'Services were named when it was set: see VariableChange.Services. The names lack the stack''s prefix.'
          items:
            type: string
          type:
            - array
            - "null"
        UsedBy:
          description: UsedBy names the services, secrets and configs that it feeds. Pending names those that do not have this value yet.
          items:
            type: string
          type:
            - array
            - "null"
        Value:
          description: only if the request asks for credentials
          type: string
      type: object
    project.VariableChange:
      description: VariableChange sets and removes variables of a stack in one step.
      properties:
        Checked:
          description: Checked is the Digest of the Stored specs against which a user's rights were checked. Clients leave it out.
          type: string
        Explicit:
          description: 'Explicit: the user has named each variable, and not imported a file. An unchanged value then counts as set anew.'
          type: boolean
        Force:
          description: 'Force replaces healthy members of a set although others are missing: see package memberset.'
          type: boolean
        Key:
          description: 'Key is a random word that makes the request safe to repeat: it returns the deploy that the key has started.'
          type: string
        Message:
          type: string
        NoRollback:
          description: NoRollback leaves a failed deploy as it is.
          type: boolean
        Plan:
          description: 'Plan is the Digest of the plan that was agreed to; empty: whatever is needed.'
          type: string
        Previews:
          description: Previews changes the variables for the stack's previews, which get them with their next deploy.
          type: boolean
        Protected:
          description: Protected lists the ids of secrets and configs whose content that user may not change, separated by spaces.
          type: string
        Services:
          description: Services get the variables of Set even if the files do not give them any, beside the services that were named for them before.
          items:
            type: string
          type:
            - array
            - "null"
        Set:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
        Supersede:
          description: Supersede ends a deploy in progress instead of being refused.
          type: boolean
        Timeout:
          description: Timeout bounds the deploy. Without one it fails after ten minutes without progress.
          format: nanoseconds
          type: integer
        Unset:
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    project.VariableOutcome:
      description: VariableOutcome answers a VariableChange.
      properties:
        Deploy:
          $ref: '#/components/schemas/project.Deploy'
          description: Deploy rolls the change out. If it is rolled back, so are the variables. It is nil if nothing that runs has to change.
        Warnings:
          description: Warnings say where the change has no effect yet, and why.
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    project.WithheldFile:
      description: WithheldFile is a file in a writable folder of which a node has kept its own version.
      properties:
        Node:
          description: host name
          type: string
        Path:
          description: in the project, such as ./conf/app.ini
          type: string
        Reason:
          description: '"changed" or "checkout"'
          type: string
      type: object
    reason.Reason:
      description: 'Reason is a code with the fields that its comment in codes.go names. The zero value says that there is nothing to explain. The fields may come from another node: treat them as foreign text.'
      properties:
        Cause:
          description: Cause is set for a task that its node or an operator has ended. Read it with the Cause method of the task or its report.
          type: string
        Check:
          description: Check is set for a running task that fails its health check, whatever else Code says of it.
          type: string
        Code:
          type: string
        Name:
          type: string
        Node:
          description: a host name
          type: string
        Other:
          description: a second host name
          type: string
        Volume:
          type: string
      type: object
    recoverypb.Kept:
      description: Kept is a task that a node keeps although the recovered state does not know it.
      properties:
        Node:
          type: string
        Service:
          type: string
        Task:
          type: string
      type: object
    recoverypb.Rival:
      description: Rival is another cluster of the same id.
      properties:
        Manager:
          description: host:port
          type: string
        Recovered:
          format: date-time
          type: string
      type: object
    recoverypb.Status:
      description: Status is the answer of the routes below /skein/recovery. Nodes are named by their hostnames.
      properties:
        Kept:
          items:
            $ref: '#/components/schemas/recoverypb.Kept'
          type:
            - array
            - "null"
        Living:
          description: Nodes that do not follow this cluster yet. their former cluster has a leader
          items:
            type: string
          type:
            - array
            - "null"
        Recovered:
          description: when this cluster was restored or forced
          format: date-time
          type: string
        Refusing:
          description: they follow after a take-over
          items:
            type: string
          type:
            - array
            - "null"
        Rival:
          $ref: '#/components/schemas/recoverypb.Rival'
          description: Rival is a cluster that was recovered from this one, and asks for its nodes.
        Unreached:
          description: Unreached are the nodes that did not hear that this cluster gives way.
          items:
            type: string
          type:
            - array
            - "null"
        Waiting:
          description: they will follow by themselves
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    requestspb.PathCuts:
      description: PathCuts counts the responses for one path that a drain has cut, by their kind.
      properties:
        Key:
          description: Key is the host with the path. It is empty for all further paths.
          type: string
        Responses:
          type: integer
        Streams:
          type: integer
        WebSockets:
          type: integer
      type: object
    requestspb.Request:
      description: Request is one request to a route.
      properties:
        BrokeOff:
          description: BrokeOff is set if the task sent only a part of the body.
          type: boolean
        Client:
          description: Client is a network, or an address if the route has an access log.
          type: string
        Cut:
          description: Cut is set if the response ended early because its task was being stopped. That is no error.
          type: string
        Duration:
          format: nanoseconds
          type: integer
        Host:
          type: string
        Method:
          type: string
        Node:
          description: Node has received the request.
          type: string
        Path:
          type: string
        Service:
          type: string
        Shed:
          description: Shed is set if the queue refused the request because of overload.
          type: boolean
        Status:
          type: integer
        Task:
          description: Task is a name such as shop_web.2, or the id of a task that was removed. It is empty if no task was tried.
          type: string
        Time:
          description: Time is the end of the response.
          format: date-time
          type: string
      type: object
    requestspb.Result:
      description: Result has recent requests, or their sums, and says what they cover.
      properties:
        Cursor:
          description: Cursor, as the parameter "after", asks for the requests that follow these.
          type: string
        Cuts:
          description: Cuts are the paths with responses that a drain has cut in the last five minutes, or in the period that was asked for if that is shorter. They cover more than Requests do. A query with a cursor or an HTTP status gets none.
          items:
            $ref: '#/components/schemas/requestspb.PathCuts'
          type:
            - array
            - "null"
        Missed:
          description: Missed are the nodes of which requests since the given cursor may be left out.
          items:
            type: string
          type:
            - array
            - "null"
        Nodes:
          description: Nodes have answered.
          items:
            type: string
          type:
            - array
            - "null"
        Problems:
          description: Problems name the nodes whose requests are missing, with the cause.
          items:
            type: string
          type:
            - array
            - "null"
        Requests:
          description: Requests are in order of time. Those before Since are the ones that a node still has, such as the last errors.
          items:
            $ref: '#/components/schemas/requestspb.Request'
          type:
            - array
            - "null"
        Since:
          description: Since is the start of the period of which no request is left out.
          format: date-time
          type: string
        StartedLater:
          description: StartedLater are the nodes whose sums begin after Since, with the start of their daemon.
          items:
            type: string
          type:
            - array
            - "null"
        Sums:
          description: Sums are in order of their time at tasks, the largest first. The one without a key is last.
          items:
            $ref: '#/components/schemas/requestspb.Sum'
          type:
            - array
            - "null"
        Until:
          format: date-time
          type: string
      type: object
    requestspb.Streams:
      description: Streams says how the open WebSockets and event streams of a service are spread over its tasks.
      properties:
        ByTask:
          additionalProperties:
            type: integer
          description: ByTask has the count of each ready task, by its id. It includes those that have none.
          type:
            - object
            - "null"
        StartsFirst:
          description: 'StartsFirst is set if a restart would start each new task before it stops the old one: the update order says so, the service''s data allows it, and there is room for an extra task.'
          type: boolean
        Uncounted:
          description: 'Uncounted are the nodes that may pass streams on, and have not said how many: they have not responded in time, or are too old.'
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    requestspb.Sum:
      description: Sum counts the requests for one path, or of one client.
      properties:
        Cut:
          description: Cut counts the responses that a drain has cut.
          type: integer
        Errors:
          description: Errors got a 5xx or a part of a body, or their client gave up. They do not include Shed.
          type: integer
        Key:
          description: Key is the host with the path, or the client. It is empty for the requests that are in no other sum.
          type: string
        Longest:
          format: nanoseconds
          type: integer
        Mean:
          format: nanoseconds
          type: integer
        MeanAtTask:
          description: MeanAtTask is the mean of that time among the requests that reached a task.
          format: nanoseconds
          type: integer
        Requests:
          type: integer
        Revision:
          description: Revision is set if several versions of the path's service have responded in the period. Each then has a sum of its own, named by the first of its revisions that has responded. Requests that reached no task are in a sum without one.
          type: integer
        Shed:
          type: integer
        Total:
          format: nanoseconds
          type: integer
        TotalAtTask:
          description: TotalAtTask is the part of Total that was spent at tasks, without the wait in the queue.
          format: nanoseconds
          type: integer
      type: object
    rollout.Status:
      description: Status is an item of GET /skein/canaries, and answers POST /skein/canaries/{id}/promote and abort.
      properties:
        Message:
          type: string
        Percent:
          description: of the requests, for the new version
          type: integer
        Service:
          type: string
        Stack:
          type: string
        Started:
          format: date-time
          type: string
      type: object
    rotation.Entry:
      description: Entry is an item of GET /skein/secrets/{id}/versions. It says nothing about the content.
      properties:
        Author:
          type: string
        CreatedAt:
          format: date-time
          type: string
        Current:
          type: boolean
        UsedBy:
          items:
            $ref: '#/components/schemas/rotation.User'
          type:
            - array
            - "null"
        Version:
          type: integer
      type: object
    rotation.Result:
      description: Result answers both.
      properties:
        Changed:
          description: 'false: the version was current already'
          type: boolean
        Name:
          type: string
        Paused:
          description: Paused lists the services whose tasks keep their content, because an update has failed and is paused.
          items:
            type: string
          type:
            - array
            - "null"
        Restarting:
          description: services whose rolling update has begun
          items:
            type: string
          type:
            - array
            - "null"
        Version:
          type: integer
      type: object
    rotation.Rollback:
      description: Rollback is the body of POST /skein/secrets/{id}/rollback.
      properties:
        To:
          description: '0: the version that was current before'
          type: integer
      type: object
    rotation.Update:
      description: Update is the body of POST /skein/secrets/{id}/update, and of the same route of configs.
      properties:
        Data:
          contentEncoding: base64
          type:
            - string
            - "null"
      type: object
    rotation.User:
      description: User is a service that asks for a version, or still has tasks with it.
      properties:
        Behind:
          description: that should have it, but their node is down or could not replace the file
          type: integer
        OnChange:
          type: string
        Service:
          type: string
        Stack:
          type: string
        Tasks:
          description: that run with the version
          type: integer
      type: object
    route.Counters:
      description: 'Counters count attempts: a request that is sent to a second task counts twice.'
      properties:
        Arrivals:
          description: Arrivals are only in Traffic.Total. They count each request for a task once, when it comes; LimitedArrivals those with max-concurrency.
          type: integer
        Completed:
          description: Completed requests had a place and got a response, even if their clients had left. TaskMicros is the sum of their times at the task.
          type: integer
        Errors:
          description: status 500 or above, a gRPC status that blames the server, no answer, or a body that the task broke off
          type: integer
        FrontMissing:
          description: The front page is the route's own path. These count its answers with a status below 300, and with 404.
          type: integer
        FrontServed:
          description: The front page is the route's own path. These count its answers with a status below 300, and with 404.
          type: integer
        GaveUp:
          description: clients that waited and left without an answer
          type: integer
        Lanes:
          description: 'Lanes are only in Traffic.Total too: the site''s own requests, navigations, and the rest. Nodes below feature level 13 count none.'
          items:
            $ref: '#/components/schemas/route.LaneCounters'
          type:
            - array
            - "null"
        Latency:
          description: until the header of the response, without the wait for a task
          items:
            type: integer
          type:
            - array
            - "null"
        LeftQueue:
          type: integer
        LimitedArrivals:
          description: Arrivals are only in Traffic.Total. They count each request for a task once, when it comes; LimitedArrivals those with max-concurrency.
          type: integer
        Redirects:
          type: integer
        Requests:
          type: integer
        Shed:
          description: With max-concurrency, these requests drew the revision and got no place. They are no attempts, so nothing above counts them. with 503
          type: integer
        Statuses:
          items:
            type: integer
          type:
            - array
            - "null"
        TaskMicros:
          description: Completed requests had a place and got a response, even if their clients had left. TaskMicros is the sum of their times at the task.
          type: integer
      type: object
    route.Ejection:
      description: Ejection says that a proxy avoids a task, and has had no good answer from it since.
      properties:
        Symptom:
          type: string
        Task:
          type: string
      type: object
    route.LaneCounters:
      description: LaneCounters count the requests of one lane, as the fields of Counters do for all.
      properties:
        Arrivals:
          type: integer
        Completed:
          type: integer
        TaskMicros:
          type: integer
        Unplaced:
          description: shed, or left the queue
          type: integer
      type: object
    route.Split:
      description: Split gives the tasks of some revisions together a share of the requests, and all other tasks the rest. A side without a ready task gets nothing. 0 and 100 overrule sticky sessions.
      properties:
        Percent:
          type: integer
        Recall:
          description: Recall says that the other tasks were called back because these look worse. No cookie keeps a client with one side, since both are to get the same traffic.
          type: boolean
        Revisions:
          items:
            type: integer
          type:
            - array
            - "null"
      type: object
    route.Status:
      description: Status is a route as the API shows it.
      properties:
        Allow:
          items:
            type: string
          type:
            - array
            - "null"
        AllowOf:
          description: the same for lists of addresses
          items:
            type: string
          type:
            - array
            - "null"
        AllowOff:
          type: boolean
        Ask:
          description: 'of AnyHost: the path at which the app agrees to a certificate'
          type: string
        BufferUploads:
          description: buffer-uploads is on
          type: boolean
        ClosedOnOlderNodes:
          description: ClosedOnOlderNodes says to disregard Maintenance. Leaders up to 0.15.0 set both on routes with a password or an allowlist, and a node that was held back since then starts with such a table from its journal.
          type: boolean
        Codes:
          additionalProperties:
            type: string
          description: Codes has the code of each of the problems that has one.
          type:
            - object
            - "null"
        Compress:
          type: boolean
        Ejected:
          description: of the whole service
          items:
            $ref: '#/components/schemas/route.Ejection'
          type:
            - array
            - "null"
        H2C:
          description: tasks get all requests by HTTP/2, not only those of gRPC
          type: boolean
        HTTPS:
          type: string
        Hold:
          description: how long a request waits for a ready task
          format: nanoseconds
          type: integer
        Host:
          description: lower case; "*.example.com" stands for one label more
          type: string
        IdentityHeaders:
          description: canonical names of headers that only TrustedProxies may send
          items:
            type: string
          type:
            - array
            - "null"
        Log:
          type: boolean
        Maintenance:
          type: boolean
        MaintenanceOf:
          description: MaintenanceOf names the route above this one whose maintenance covers it. Maintenance is set then too.
          type: string
        MaintenanceOff:
          description: MaintenanceOff says that the maintenance of a route above does not apply. Only ForProxies and ForStatus set it.
          type: boolean
        MaintenancePage:
          description: HTML
          type: string
        MaxBody:
          description: 'bytes; 0: no limit'
          type: integer
        MaxConcurrency:
          description: 'open requests of one node at one task; 0: no limit'
          type: integer
        Name:
          description: host and path
          type: string
        PasswordOf:
          description: 'the routes whose password a client must know: this one, or one above it'
          items:
            type: string
          type:
            - array
            - "null"
        PasswordOff:
          description: the password of a route above does not apply
          type: boolean
        Path:
          description: '"/", or whole segments without a slash at the end'
          type: string
        Port:
          description: 'of the tasks; 0: see OfSpec'
          type: integer
        Problems:
          items:
            type: string
          type:
            - array
            - "null"
        QueueTimeout:
          description: how long further ones wait; 0 without a limit
          format: nanoseconds
          type: integer
        Redirect:
          description: '[SCHEME://]HOST[:PORT][/PATH]; the route then leads to no task'
          type: string
        ResponseHeaders:
          additionalProperties:
            type: string
          description: by canonical name; an empty value removes the header
          type:
            - object
            - "null"
        Retries:
          description: further tasks that are tried
          type: integer
        ScriptQueueTimeout:
          description: 'for the site''s scripts and styles; 0: QueueTimeout. Only nodes are sent it'
          format: nanoseconds
          type: integer
        ServedOn:
          description: 'names nodes; empty: all'
          type: string
        Service:
          type: string
        ServiceID:
          type: string
        Split:
          $ref: '#/components/schemas/route.Split'
        Stack:
          type: string
        Sticky:
          type: boolean
        StreamUploads:
          description: buffer-uploads is off; with neither, most bodies of up to 100 MiB are buffered
          type: boolean
        StripPath:
          type: boolean
        Tasks:
          description: that get requests
          type: integer
        Timeout:
          description: 'from the end of the request to the header of the response; 0: no limit'
          format: nanoseconds
          type: integer
        Traffic:
          $ref: '#/components/schemas/route.Traffic'
          description: of the whole service; not in lists
        TrustedProxies:
          description: whose X-Forwarded headers are believed
          items:
            type: string
          type:
            - array
            - "null"
        Users:
          additionalProperties:
            type: string
          description: bcrypt hashes, by name
          type:
            - object
            - "null"
      type: object
    route.Traffic:
      description: Traffic is what all proxies saw of a service. It is about a second old.
      properties:
        Complete:
          description: 'every ready node with a proxy has reported lately: without it, no requests may mean no data'
          type: boolean
        Held:
          description: requests that wait for a task
          type: integer
        InFlight:
          description: open WebSockets and held requests included
          type: integer
        LimitedInFlight:
          description: all of them, also those that are held or past the header of their response
          type: integer
        Occupied:
          description: have one
          type: integer
        OpenBodies:
          description: have none, while their task sends a body of unknown length that is not endless
          type: integer
        Queued:
          description: wait for a place
          type: integer
        Revisions:
          additionalProperties:
            $ref: '#/components/schemas/route.Counters'
          description: 'by the revision of the task, while the service keeps it; 0: requests that found no task'
          type:
            - object
            - "null"
        Since:
          description: when the leader began to count
          format: date-time
          type: string
        Total:
          $ref: '#/components/schemas/route.Counters'
      type: object
    series.Point:
      description: Point is what tasks used. Rates are means since the point before.
      properties:
        AvailableMemoryBytes:
          description: AvailableMemoryBytes is what the kernel could still give out, so it also shows what runs outside of tasks. It is 0 if unknown.
          type: integer
        CPUs:
          description: 1 is one core
          type: number
        DiskBytes:
          type: integer
        ErrorsPerSecond:
          type: number
        MemoryBytes:
          description: without cached files
          type: integer
        P95Seconds:
          type: number
        RequestsPerSecond:
          description: Of services with routes, their stacks, and the cluster.
          type: number
        ReservedCPUs:
          description: What the tasks have reserved, including those that start or stop.
          type: number
        ReservedMemoryBytes:
          type: integer
        Tasks:
          description: that run
          type: integer
        Time:
          format: date-time
          type: string
        TotalCPUs:
          description: Of nodes and the cluster. The disk is the file system of the state directory.
          type: number
        TotalDiskBytes:
          type: integer
        TotalMemoryBytes:
          type: integer
      type: object
    series.Series:
      description: Series is the history of one object.
      properties:
        ID:
          type: string
        Kind:
          type: string
        Labels:
          additionalProperties:
            type: string
          description: Labels are those of a node.
          type:
            - object
            - "null"
        Name:
          type: string
        NeededForQuorum:
          description: NeededForQuorum is set for a manager without which the cluster has no leader.
          type: boolean
        Node:
          description: the name of a task's node
          type: string
        Points:
          description: the oldest first, at uneven intervals
          items:
            $ref: '#/components/schemas/series.Point'
          type:
            - array
            - "null"
        Problem:
          description: why the newest figures are incomplete
          type: string
        Stack:
          type: string
        Stops:
          description: Stops lists, for a node, the services that would be left without a running task if it were lost. Those whose only copy of data is on the node come first, and uncertain ones last.
          items:
            $ref: '#/components/schemas/series.Stop'
          type:
            - array
            - "null"
      type: object
    series.Stop:
      description: Stop is a service that does not survive the loss of a node.
      properties:
        Cause:
          type: string
        Service:
          type: string
        Slot:
          description: Slot is set if only this replica stops. The others run on without its files.
          type: integer
        Stack:
          type: string
        Uncertain:
          description: Uncertain is set if its tasks would compete for the room that is left. The forecast of its app tells whether they find any.
          type: boolean
      type: object
    swarm.AppArmorOpts:
      properties:
        Mode:
          type: string
      type: object
    swarm.ConfigReference:
      properties:
        ConfigID:
          type: string
        ConfigName:
          type: string
        File:
          $ref: '#/components/schemas/swarm.ConfigReferenceFileTarget'
        Runtime:
          $ref: '#/components/schemas/swarm.ConfigReferenceRuntimeTarget'
      type: object
    swarm.ConfigReferenceFileTarget:
      properties:
        GID:
          type: string
        Mode:
          type: integer
        Name:
          type: string
        UID:
          type: string
      type: object
    swarm.ConfigReferenceRuntimeTarget:
      properties: {}
      type: object
    swarm.ContainerSpec:
      properties:
        Args:
          items:
            type: string
          type:
            - array
            - "null"
        CapabilityAdd:
          items:
            type: string
          type:
            - array
            - "null"
        CapabilityDrop:
          items:
            type: string
          type:
            - array
            - "null"
        Command:
          items:
            type: string
          type:
            - array
            - "null"
        Configs:
          items:
            $ref: '#/components/schemas/swarm.ConfigReference'
          type:
            - array
            - "null"
        DNSConfig:
          $ref: '#/components/schemas/swarm.DNSConfig'
        Dir:
          type: string
        Env:
          items:
            type: string
          type:
            - array
            - "null"
        Groups:
          items:
            type: string
          type:
            - array
            - "null"
        Healthcheck:
          $ref: '#/components/schemas/v1.HealthcheckConfig'
        Hostname:
          type: string
        Hosts:
          items:
            type: string
          type:
            - array
            - "null"
        Image:
          type: string
        Init:
          type: boolean
        Isolation:
          type: string
        Labels:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
        Mounts:
          items:
            $ref: '#/components/schemas/mount.Mount'
          type:
            - array
            - "null"
        OomScoreAdj:
          type: integer
        OpenStdin:
          type: boolean
        Privileges:
          $ref: '#/components/schemas/swarm.Privileges'
        ReadOnly:
          type: boolean
        Secrets:
          items:
            $ref: '#/components/schemas/swarm.SecretReference'
          type:
            - array
            - "null"
        StopGracePeriod:
          format: nanoseconds
          type: integer
        StopSignal:
          type: string
        Sysctls:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
        TTY:
          type: boolean
        Ulimits:
          items:
            $ref: '#/components/schemas/units.Ulimit'
          type:
            - array
            - "null"
        User:
          type: string
      type: object
    swarm.CredentialSpec:
      properties:
        Config:
          type: string
        File:
          type: string
        Registry:
          type: string
      type: object
    swarm.DNSConfig:
      properties:
        Nameservers:
          items:
            type: string
          type:
            - array
            - "null"
        Options:
          items:
            type: string
          type:
            - array
            - "null"
        Search:
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    swarm.DiscreteGenericResource:
      properties:
        Kind:
          type: string
        Value:
          type: integer
      type: object
    swarm.Driver:
      properties:
        Name:
          type: string
        Options:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
      type: object
    swarm.EndpointSpec:
      properties:
        Mode:
          type: string
        Ports:
          items:
            $ref: '#/components/schemas/swarm.PortConfig'
          type:
            - array
            - "null"
      type: object
    swarm.GenericResource:
      properties:
        DiscreteResourceSpec:
          $ref: '#/components/schemas/swarm.DiscreteGenericResource'
        NamedResourceSpec:
          $ref: '#/components/schemas/swarm.NamedGenericResource'
      type: object
    swarm.GlobalJob:
      properties: {}
      type: object
    swarm.GlobalService:
      properties: {}
      type: object
    swarm.Limit:
      properties:
        MemoryBytes:
          type: integer
        NanoCPUs:
          type: integer
        Pids:
          type: integer
      type: object
    swarm.NamedGenericResource:
      properties:
        Kind:
          type: string
        Value:
          type: string
      type: object
    swarm.NetworkAttachmentConfig:
      properties:
        Aliases:
          items:
            type: string
          type:
            - array
            - "null"
        DriverOpts:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
        Target:
          type: string
      type: object
    swarm.NetworkAttachmentSpec:
      properties:
        ContainerID:
          type: string
      type: object
    swarm.Placement:
      properties:
        Constraints:
          items:
            type: string
          type:
            - array
            - "null"
        MaxReplicas:
          type: integer
        Platforms:
          items:
            $ref: '#/components/schemas/swarm.Platform'
          type:
            - array
            - "null"
        Preferences:
          items:
            $ref: '#/components/schemas/swarm.PlacementPreference'
          type:
            - array
            - "null"
      type: object
    swarm.PlacementPreference:
      properties:
        Spread:
          anyOf:
            - $ref: '#/components/schemas/swarm.SpreadOver'
            - type: "null"
      type: object
    swarm.Platform:
      properties:
        Architecture:
          type: string
        OS:
          type: string
      type: object
    swarm.PortConfig:
      properties:
        Name:
          type: string
        Protocol:
          type: string
        PublishMode:
          type: string
        PublishedPort:
          type: integer
        TargetPort:
          type: integer
      type: object
    swarm.Privileges:
      properties:
        AppArmor:
          $ref: '#/components/schemas/swarm.AppArmorOpts'
        CredentialSpec:
          anyOf:
            - $ref: '#/components/schemas/swarm.CredentialSpec'
            - type: "null"
        NoNewPrivileges:
          type: boolean
        SELinuxContext:
          anyOf:
            - $ref: '#/components/schemas/swarm.SELinuxContext'
            - type: "null"
        Seccomp:
          $ref: '#/components/schemas/swarm.SeccompOpts'
      type: object
    swarm.ReplicatedJob:
      properties:
        MaxConcurrent:
          type: integer
        TotalCompletions:
          type: integer
      type: object
    swarm.ReplicatedService:
      properties:
        Replicas:
          type: integer
      type: object
    swarm.ResourceRequirements:
      properties:
        Limits:
          $ref: '#/components/schemas/swarm.Limit'
        MemorySwappiness:
          type: integer
        Reservations:
          $ref: '#/components/schemas/swarm.Resources'
        SwapBytes:
          type: integer
      type: object
    swarm.Resources:
      properties:
        GenericResources:
          items:
            $ref: '#/components/schemas/swarm.GenericResource'
          type:
            - array
            - "null"
        MemoryBytes:
          type: integer
        NanoCPUs:
          type: integer
      type: object
    swarm.RestartPolicy:
      properties:
        Condition:
          type: string
        Delay:
          format: nanoseconds
          type: integer
        MaxAttempts:
          type: integer
        Window:
          format: nanoseconds
          type: integer
      type: object
    swarm.RuntimePrivilege:
      properties:
        description:
          type: string
        name:
          type: string
        value:
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    swarm.RuntimeSpec:
      properties:
        disabled:
          type: boolean
        env:
          items:
            type: string
          type:
            - array
            - "null"
        name:
          type: string
        privileges:
          items:
            $ref: '#/components/schemas/swarm.RuntimePrivilege'
          type:
            - array
            - "null"
        remote:
          type: string
      type: object
    swarm.SELinuxContext:
      properties:
        Disable:
          type: boolean
        Level:
          type: string
        Role:
          type: string
        Type:
          type: string
        User:
          type: string
      type: object
    swarm.SeccompOpts:
      properties:
        Mode:
          type: string
        Profile:
          contentEncoding: base64
          type:
            - string
            - "null"
      type: object
    swarm.SecretReference:
      properties:
        File:
          anyOf:
            - $ref: '#/components/schemas/swarm.SecretReferenceFileTarget'
            - type: "null"
        SecretID:
          type: string
        SecretName:
          type: string
      type: object
    swarm.SecretReferenceFileTarget:
      properties:
        GID:
          type: string
        Mode:
          type: integer
        Name:
          type: string
        UID:
          type: string
      type: object
    swarm.SecretSpec:
      properties:
        Data:
          contentEncoding: base64
          type:
            - string
            - "null"
        Driver:
          $ref: '#/components/schemas/swarm.Driver'
        Labels:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
        Name:
          type: string
        Templating:
          $ref: '#/components/schemas/swarm.Driver'
      type: object
    swarm.ServiceMode:
      properties:
        Global:
          $ref: '#/components/schemas/swarm.GlobalService'
        GlobalJob:
          $ref: '#/components/schemas/swarm.GlobalJob'
        Replicated:
          $ref: '#/components/schemas/swarm.ReplicatedService'
        ReplicatedJob:
          $ref: '#/components/schemas/swarm.ReplicatedJob'
      type: object
    swarm.ServiceSpec:
      properties:
        EndpointSpec:
          $ref: '#/components/schemas/swarm.EndpointSpec'
        Labels:
          additionalProperties:
            type: string
          type:
            - object
            - "null"
        Mode:
          $ref: '#/components/schemas/swarm.ServiceMode'
        Name:
          type: string
        RollbackConfig:
          $ref: '#/components/schemas/swarm.UpdateConfig'
        TaskTemplate:
          $ref: '#/components/schemas/swarm.TaskSpec'
        UpdateConfig:
          $ref: '#/components/schemas/swarm.UpdateConfig'
      type: object
    swarm.ServiceUpdateResponse:
      properties:
        Warnings:
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    swarm.SpreadOver:
      properties:
        SpreadDescriptor:
          type: string
      type: object
    swarm.TaskSpec:
      properties:
        ContainerSpec:
          $ref: '#/components/schemas/swarm.ContainerSpec'
        ForceUpdate:
          type: integer
        LogDriver:
          $ref: '#/components/schemas/swarm.Driver'
        NetworkAttachmentSpec:
          $ref: '#/components/schemas/swarm.NetworkAttachmentSpec'
        Networks:
          items:
            $ref: '#/components/schemas/swarm.NetworkAttachmentConfig'
          type:
            - array
            - "null"
        Placement:
          $ref: '#/components/schemas/swarm.Placement'
        PluginSpec:
          $ref: '#/components/schemas/swarm.RuntimeSpec'
        Resources:
          $ref: '#/components/schemas/swarm.ResourceRequirements'
        RestartPolicy:
          $ref: '#/components/schemas/swarm.RestartPolicy'
        Runtime:
          type: string
      type: object
    swarm.UpdateConfig:
      properties:
        Delay:
          format: nanoseconds
          type: integer
        FailureAction:
          type: string
        MaxFailureRatio:
          type: number
        Monitor:
          format: nanoseconds
          type: integer
        Order:
          type: string
        Parallelism:
          type: integer
      type: object
    swarm.Version:
      properties:
        Index:
          type: integer
      type: object
    units.Ulimit:
      properties:
        Hard:
          type: integer
        Name:
          type: string
        Soft:
          type: integer
      type: object
    v1.HealthcheckConfig:
      properties:
        Interval:
          format: nanoseconds
          type: integer
        Retries:
          type: integer
        StartInterval:
          format: nanoseconds
          type: integer
        StartPeriod:
          format: nanoseconds
          type: integer
        Test:
          items:
            type: string
          type:
            - array
            - "null"
        Timeout:
          format: nanoseconds
          type: integer
      type: object
    volume.Change:
      description: Change is a new spec of a cluster volume, of which the availability and a larger size count.
      properties:
        Spec:
          $ref: '#/components/schemas/dockervolume.ClusterVolumeSpec'
        Version:
          type: integer
      type: object
    volume.Copy:
      description: Copy is a volume on one node.
      properties:
        Bound:
          description: one of them runs nowhere without it
          type: boolean
        Empty:
          description: it has no files, and no task has had it
          type: boolean
        Generation:
          type: integer
        ID:
          description: ID and Generation are stored with the data. The generation grows when the copy moves to another node or is replaced.
          type: string
        MovesAlong:
          description: 'MovesAlong: no task waits for it, but "--move-volumes" and "machine rm" take it along if they can.'
          type: boolean
        Node:
          description: host name, id
          type: string
        NodeID:
          description: host name, id
          type: string
        Size:
          description: 'bytes when it was last measured; -1: it never was'
          type: integer
        State:
          type: string
        Unwritten:
          description: 'Unwritten: it has only what its node copied there from an image or a project, so no task waits for it.'
          type: boolean
        Users:
          description: services that exist and start tasks on it
          items:
            type: string
          type:
            - array
            - "null"
        WrittenLate:
          description: 'WrittenLate: it is a spare with writes that its node reported after the task had moved on.'
          type: boolean
      type: object
    volume.Handover:
      description: Handover says where some volumes are after a failover or a move.
      properties:
        From:
          description: host names
          type: string
        Kept:
          description: Kept says why the old copies are still there, as spares.
          type: string
        LeftBehind:
          description: LeftBehind says which data of the tasks has not gone along.
          type: string
        Lost:
          format: nanoseconds
          type: integer
        Previous:
          description: Previous lists the spare volumes on the new node that have the standby copy as it was before a forced failover sent the last writes.
          items:
            type: string
          type:
            - array
            - "null"
        Stopped:
          description: Stopped is how long a move has kept tasks from running.
          format: nanoseconds
          type: integer
        Time:
          description: Time is that of the standby copy, and Lost for how long at most the old node may have written after it. Both are zero if nothing is lost.
          format: date-time
          type: string
        To:
          description: host names
          type: string
        Users:
          items:
            type: string
          type:
            - array
            - "null"
        Volumes:
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    volume.History:
      description: History is the recovery points of a volume, the newest first.
      properties:
        Gaps:
          description: Gaps says for each target that could not be listed why its backups are missing here.
          items:
            type: string
          type:
            - array
            - "null"
        Points:
          items:
            $ref: '#/components/schemas/volume.Point'
          type:
            - array
            - "null"
      type: object
    volume.Member:
      description: Member is one volume of a recovery point.
      properties:
        File:
          description: of a backup
          type: string
        Identity:
          description: 'Identity is the same for all points of the same data, and another after the volume was created again or reset. Empty: not known.'
          type: string
        Name:
          type: string
        Size:
          description: 'unpacked bytes; -1: not known'
          type: integer
        Stored:
          description: 'bytes of that file; -1: not known'
          type: integer
      type: object
    volume.NewerCopy:
      description: NewerCopy names the spare and the node for the adoption that puts a volume's newer data in its place.
      properties:
        Name:
          type: string
        NodeID:
          type: string
      type: object
    volume.Outcome:
      description: Outcome says where a volume is after a request.
      properties:
        Aside:
          description: Aside is the name under which the node keeps the data that a spare has replaced.
          type: string
        Kept:
          description: Kept lists the host names of the nodes whose copies have become spare.
          items:
            type: string
          type:
            - array
            - "null"
        Node:
          type: string
        NodeID:
          type: string
        Replaces:
          description: 'Replaces: the copy takes the place of one that was missing, lost or away, or with Force of any.'
          type: boolean
        Spare:
          description: Spare, in the answer of place, is the name to restore under before adopt switches it in. It is empty if nothing is replaced.
          type: string
        Together:
          description: Together lists the volumes that were switched with this one, because they had been replaced with it.
          items:
            type: string
          type:
            - array
            - "null"
        Users:
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    volume.Plan:
      description: Plan says what an action would do to some volumes.
      properties:
        Action:
          type: string
        Diverged:
          description: Newer points have later data than Point. Diverged ones have other data, which may be better or worse whatever its time.
          items:
            $ref: '#/components/schemas/volume.Point'
          type:
            - array
            - "null"
        Loss:
          description: Loss says what would be lost, or would no longer be in the volumes. It is empty if nothing would.
          type: string
        NeedsForce:
          description: NeedsForce is set if the action is refused without --force, whatever a person answers.
          type: boolean
        Newer:
          description: Newer points have later data than Point. Diverged ones have other data, which may be better or worse whatever its time.
          items:
            $ref: '#/components/schemas/volume.Point'
          type:
            - array
            - "null"
        Notes:
          items:
            type: string
          type:
            - array
            - "null"
        Point:
          $ref: '#/components/schemas/volume.Point'
          description: Point is what tasks would start on, or what would be removed. It is nil if there is none.
        Refusal:
          description: Refusal says why the action is not carried out, and Skipped why it need not be.
          type: string
        Room:
          description: Room is the bytes that the node needs free. It is 0 if none are needed, or if that is not known.
          type: integer
        Skipped:
          description: Refusal says why the action is not carried out, and Skipped why it need not be.
          type: string
        Source:
          description: Source is the volume whose backup is restored, if that is another one than is replaced.
          type: string
        Volumes:
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    volume.PlanRequest:
      description: PlanRequest asks what a failover, a move or a removal would do.
      properties:
        Action:
          type: string
        Name:
          type: string
        Node:
          description: of the copy that is to be removed
          type: string
      type: object
    volume.Planned:
      description: Planned is what a deploy or a drain means for one volume.
      properties:
        BackupAdvice:
          description: BackupAdvice is set with NoBackup if a setting at the top of the Compose file would not cover it.
          type: string
        BackupOff:
          description: BackupOff is set with NoBackup if the volume's own setting asks for that.
          type: boolean
        Effect:
          type: string
        Kind:
          type: string
        Name:
          type: string
        NoBackup:
          description: 'NoBackup: nothing backs it up. Note says so too, where it has nothing else to say.'
          type: boolean
        Nodes:
          description: host names
          items:
            type: string
          type:
            - array
            - "null"
        Note:
          type: string
        WasMounted:
          description: 'WasMounted: it is no new data, because the stack mounts it before the deploy too.'
          type: boolean
      type: object
    volume.Point:
      description: 'Point is a recovery point: the data of some volumes as of one moment.'
      properties:
        Cluster:
          description: Cluster is the ID of the cluster that made a backup, if that is another one.
          type: string
        Kind:
          type: string
        Loss:
          description: Loss is, for a standby copy, the most that a failover to it would lose now.
          format: nanoseconds
          type: integer
        Members:
          items:
            $ref: '#/components/schemas/volume.Member'
          type:
            - array
            - "null"
        Missing:
          description: Missing counts the volumes that were saved with these, and whose backup is gone or was never finished.
          type: integer
        Node:
          description: Node is the host name of the node that has the data, or that had it when the backup was made.
          type: string
        NodeID:
          type: string
        Revision:
          description: 'of the service; 0: not known'
          type: integer
        Risk:
          description: Risk says why that failover needs --force.
          type: string
        State:
          description: of a live copy
          type: string
        Target:
          description: of a backup
          type: string
        Time:
          description: Time is the moment of the data. It is zero where nobody knows it, as on a node that is down.
          format: date-time
          type: string
        Verified:
          type: string
      type: object
    volume.Request:
      description: Request names a volume, and nodes by id or host name.
      properties:
        Force:
          description: Force lets place and adopt replace a copy that is usable, and remove forget one that cannot be reached or that a service waits for.
          type: boolean
        From:
          description: From is the node of the copy that is replaced, where there are several.
          type: string
        Name:
          type: string
        Near:
          description: Near is the node to prefer if Node is empty.
          type: string
        Node:
          type: string
        Spare:
          description: Spare has adopt switch in the volume of this name. Node may then be left out.
          type: string
      type: object
    volume.Standby:
      description: Standby is how the standby copy of a volume is doing.
      properties:
        FailedOver:
          description: FailedOver says what the last failover has left in a spare copy, for as long as that exists.
          type: string
        FailedOverBefore:
          description: FailedOverBefore says the same of earlier failovers, the oldest first.
          items:
            type: string
          type:
            - array
            - "null"
        Failover:
          description: 'Failover is after how long the cluster fails over by itself; 0: it does not, or not yet.'
          format: nanoseconds
          type: integer
        Loss:
          description: Loss is the most that a failover to the standby copy would lose now. It is 0 while the source is in order, because the rest is sent first.
          format: nanoseconds
          type: integer
        NoQuorum:
          description: NoQuorum says why no failover can work although the copy is in order.
          type: string
        Node:
          description: 'host name; empty: there is no whole copy'
          type: string
        NodeID:
          type: string
        Paused:
          format: nanoseconds
          type: integer
        PendingSpare:
          description: PendingSpare says where a standby copy of removed or replaced data waits to become a spare volume.
          type: string
        Problem:
          type: string
        Sent:
          description: bytes of the last round, for all volumes that are copied together
          type: integer
        Time:
          description: it has all that was written until then
          format: date-time
          type: string
        With:
          description: With lists the other volumes that are copied and fail over together with this one.
          items:
            type: string
          type:
            - array
            - "null"
      type: object
    volume.Volume:
      description: Volume is all data of one name.
      properties:
        Copies:
          items:
            $ref: '#/components/schemas/volume.Copy'
          type:
            - array
            - "null"
        Driver:
          description: Driver and Problem are those of a cluster volume.
          type: string
        External:
          description: 'External: the stack has created it, or the volume whose spare it is, and has since declared that external. Only a list by stack says so.'
          type: boolean
        Folder:
          description: Folder is set for a bind that is a writable folder of its stack's project.
          type: boolean
        HeldBy:
          description: HeldBy has the other stacks whose last revision mounts it, or the volume whose spare it is. Only a list by stack says so.
          items:
            type: string
          type:
            - array
            - "null"
        Kind:
          type: string
        Name:
          type: string
        NewerCopy:
          $ref: '#/components/schemas/volume.NewerCopy'
          description: NewerCopy is set if a recovered cluster has found newer data of this volume under another name.
        OutOfReach:
          description: 'OutOfReach: no node that is up has a copy, so nothing can be read from it now.'
          type: boolean
        Problem:
          type: string
        SpareOf:
          description: SpareOf names the volume whose standby copy this one was. It is kept until a person removes it.
          type: string
        Split:
          description: 'Split: replicas or services that write to it have different copies.'
          type: boolean
        Stack:
          type: string
        Standby:
          $ref: '#/components/schemas/volume.Standby'
        Waiters:
          description: services
          items:
            type: string
          type:
            - array
            - "null"
        Waiting:
          description: Waiting says why a task cannot start on it, and names the ways out.
          type: string
      type: object
  securitySchemes:
    certificate:
      description: On a manager's --api-addr.
      type: mutualTLS
    token:
      description: On a node's socket.
      in: header
      name: X-Skein-Token
      type: apiKey
info:
  description: What Skein serves beside the Docker Engine API.
  title: Skein's own routes
  version: "1"
paths:
  /containers/{id}/port-forward:
    post:
      description: Carries one TCP connection to a container. Without the header `Upgrade` it only checks that it would.
      operationId: ForwardPort
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: port
          schema:
            type: string
      responses:
        "101":
          description: The connection carries the stream.
        "204":
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Services
      x-answered-by: the task's node
      x-audited: true
      x-right: deploy; the container's grants
  /skein/acme:
    delete:
      description: Stops orders. Certificates and the account stay.
      operationId: DisableACME
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/certificate.ACME'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Routes and certificates
      x-answered-by: the leader
      x-audited: true
      x-right: admin
    get:
      description: Shows the settings of ACME.
      operationId: GetACME
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/certificate.ACME'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Routes and certificates
      x-answered-by: the leader
      x-audited: false
      x-right: admin
    post:
      description: Registers an account, and replaces all settings.
      operationId: EnableACME
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/certificate.ACMERequest'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/certificate.ACME'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Routes and certificates
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/alerts:
    get:
      description: Lists the alerts that fire; with `all=true` also silenced and resolved ones.
      operationId: ListAlerts
      parameters:
        - in: query
          name: all
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/alert.Alert'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the leader
      x-audited: false
      x-right: any; users see what is in their stacks
  /skein/apps:
    get:
      description: Tells whether each stack and service is healthy, degraded or down, and why. For the stack or service that `survival` names, it adds what the loss of a machine would do.
      operationId: ListApps
      parameters:
        - in: query
          name: survival
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/health.App'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the leader
      x-audited: false
      x-right: any; users see what is in their stacks
  /skein/audit:
    get:
      description: Searches the audit logs. A node in no cluster searches its own.
      operationId: SearchAudit
      parameters:
        - in: query
          name: pattern
          schema:
            type: string
        - in: query
          name: since
          schema:
            type: string
        - in: query
          name: until
          schema:
            type: string
        - in: query
          name: limit
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/logspb.ResultOfAuditEntry'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the leader
      x-audited: false
      x-right: admin
  /skein/backup:
    get:
      description: Streams the cluster's state, encrypted to a public recovery key.
      operationId: BackUpCluster
      parameters:
        - in: query
          name: key
          schema:
            type: string
      responses:
        "200":
          content:
            application/octet-stream: {}
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The cluster
      x-answered-by: the node, if it is a manager
      x-audited: true
      x-right: admin
  /skein/backup-targets:
    get:
      description: Lists the places for backups, without their credentials. With `check` it asks each bucket again for its versioning and lifecycle rules, and nodes for the volumes on a target's disk.
      operationId: ListBackupTargets
      parameters:
        - in: query
          name: check
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/backup.Target'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Backups
      x-answered-by: the leader
      x-audited: false
      x-right: admin
  /skein/backup-targets/{id}:
    delete:
      description: Forgets a target. Its backups stay.
      operationId: RemoveBackupTarget
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties: {}
                type: object
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Backups
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/backup-targets/{id}/set:
    post:
      description: Tries a target, and adds or replaces it.
      operationId: SetBackupTarget
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/backup.Target'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties: {}
                type: object
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Backups
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/backups:
    get:
      description: Lists what the targets have, the newest first.
      operationId: ListBackups
      parameters:
        - in: query
          name: volume
          schema:
            type: string
        - in: query
          name: target
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/backup.Backup'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Backups
      x-answered-by: the leader
      x-audited: false
      x-right: admin
  /skein/backups/get:
    post:
      description: Streams the backup of a volume as a tar archive, one file of it, or a dump.
      operationId: ReadBackup
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/backup.Get'
        required: true
      responses:
        "200":
          content:
            application/octet-stream: {}
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Backups
      x-answered-by: the node, if it is a manager
      x-audited: true
      x-right: admin
  /skein/backups/plan:
    post:
      description: 'Tells what a restore would do: what it would lose, the room that it needs, and the newer recovery points. It changes nothing.'
      operationId: PlanRestore
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/backup.Restore'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/volume.Plan'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Backups
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/backups/remove:
    post:
      description: Deletes the backup of one volume that has exactly the time `At`, with the volumes that were saved together with it.
      operationId: RemoveBackup
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/backup.Selection'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/backup.Outcome'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Backups
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/backups/restore:
    post:
      description: Restores volumes, and with `All` images.
      operationId: RestoreBackups
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/backup.Restore'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/backup.Outcome'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Backups
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/backups/resume:
    post:
      description: Confirms that the cluster which this one was restored from is gone.
      operationId: ResumeBackups
      responses:
        "200":
          content:
            application/json:
              schema:
                properties: {}
                type: object
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Backups
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/backups/run:
    post:
      description: Makes backups, and answers when they are made.
      operationId: RunBackups
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/backup.Selection'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/backup.Outcome'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Backups
      x-answered-by: the leader
      x-audited: true
      x-right: deploy, for the volumes' stacks
  /skein/backups/status:
    get:
      description: Tells how the backups of each volume and of the state are doing, with their last runs. With `unprotected` it adds the data that has no backups.
      operationId: GetBackupStatus
      parameters:
        - in: query
          name: unprotected
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/backup.Status'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Backups
      x-answered-by: the leader
      x-audited: false
      x-right: any; users see what is in their stacks
  /skein/backups/verify:
    post:
      description: Tries services on their restored volumes.
      operationId: VerifyBackups
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/backup.Restore'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/backup.Outcome'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Backups
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/canaries:
    get:
      description: Lists the canary and blue/green updates in progress.
      operationId: ListCanaries
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/rollout.Status'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Services
      x-answered-by: the leader
      x-audited: false
      x-right: any; users see what is in their stacks
  /skein/canaries/{id}/abort:
    post:
      description: Aborts a service's canary.
      operationId: AbortCanary
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/rollout.Status'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Services
      x-answered-by: the leader
      x-audited: true
      x-right: deploy; the grants of the service and what it returns to
  /skein/canaries/{id}/promote:
    post:
      description: Promotes a service's canary.
      operationId: PromoteCanary
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/rollout.Status'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Services
      x-answered-by: the leader
      x-audited: true
      x-right: deploy; the service's grants
  /skein/certificates:
    get:
      description: Lists hosts and own certificates.
      operationId: ListCertificates
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/certificate.Status'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Routes and certificates
      x-answered-by: the leader
      x-audited: false
      x-right: any; users see what is in their stacks
    post:
      description: Adds or replaces an own certificate.
      operationId: AddCertificate
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/certificate.AddRequest'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/certificate.Status'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Routes and certificates
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/certificates/{id}:
    delete:
      description: Removes an own or unused certificate, an ordered wildcard, or a customer's domain.
      operationId: RemoveCertificate
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties: {}
                type: object
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Routes and certificates
      x-answered-by: the leader
      x-audited: true
      x-right: admin
    get:
      description: Shows a host's or an own certificate.
      operationId: GetCertificate
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/certificate.Status'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Routes and certificates
      x-answered-by: the leader
      x-audited: false
      x-right: admin
  /skein/certificates/{id}/order:
    post:
      description: Orders a wildcard for all stacks.
      operationId: OrderWildcard
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/certificate.Status'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Routes and certificates
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/certificates/{id}/renew:
    post:
      description: Orders a host's certificate at once.
      operationId: RenewCertificate
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/certificate.Status'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Routes and certificates
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/changes:
    get:
      description: Answers when the cluster's state has another version than `after`, or after 20 s.
      operationId: AwaitChange
      parameters:
        - in: query
          name: after
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/endpoint.StateVersion'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the leader
      x-audited: false
      x-right: any
  /skein/checkup:
    get:
      description: Reports on the machine, or lists the TCP listeners of a task's container.
      operationId: CheckSelf
      parameters:
        - in: query
          name: container
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                anyOf:
                  - $ref: '#/components/schemas/checkup.Report'
                  - items:
                      type: string
                    type:
                      - array
                      - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the node, or that of `{id}`
      x-audited: false
      x-right: admin
  /skein/checkup/{id}:
    get:
      description: Reports on any node, or lists the TCP listeners of a task's container there.
      operationId: CheckNode
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: container
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                anyOf:
                  - $ref: '#/components/schemas/checkup.Report'
                  - items:
                      type: string
                    type:
                      - array
                      - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the node, or that of `{id}`
      x-audited: false
      x-right: admin
  /skein/checkup/{id}/task:
    get:
      description: Tells what a node's kernel and DNS server have seen of a task's container.
      operationId: ExamineTask
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: container
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/checkup.Evidence'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the node, or that of `{id}`
      x-audited: false
      x-right: admin
  /skein/clustervolumes:
    get:
      description: Lists the volumes of all nodes. `measure=1` asks the nodes first. `stack` leaves out those that the stack has since declared external, or that another stack mounts, unless the query has `external=1`.
      operationId: ListVolumes
      parameters:
        - in: query
          name: name
          schema:
            type: string
        - in: query
          name: node
          schema:
            type: string
        - in: query
          name: stack
          schema:
            type: string
        - in: query
          name: external
          schema:
            type: string
        - in: query
          name: measure
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/volume.Volume'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Volumes
      x-answered-by: the leader
      x-audited: false
      x-right: any; users see what is in their stacks
  /skein/clustervolumes/adopt:
    post:
      description: Takes the copy on `Node` for the volume's data. With `Spare` it switches that volume in, and returns when that is done.
      operationId: AdoptVolume
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/volume.Request'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/volume.Outcome'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Volumes
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/clustervolumes/failover:
    post:
      description: Starts the volume's tasks on its standby copy. `Force` does so where the cluster would ask.
      operationId: FailOverVolume
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/volume.Request'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/volume.Handover'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Volumes
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/clustervolumes/history:
    get:
      description: 'Lists the recovery points of a volume, the newest first: live copies, spares, standby copies and backups.'
      operationId: GetVolumeHistory
      parameters:
        - in: query
          name: name
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/volume.History'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Volumes
      x-answered-by: the leader
      x-audited: false
      x-right: admin
  /skein/clustervolumes/move:
    post:
      description: Moves a volume, and those that its tasks have beside it, to `Node` or any that fits. The tasks stop only for the last changes.
      operationId: MoveRunningVolume
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/volume.Request'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/volume.Handover'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Volumes
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/clustervolumes/place:
    post:
      description: Tells the node to restore a volume on, and the name of the spare to restore it as. It changes nothing.
      operationId: PlaceVolume
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/volume.Request'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/volume.Outcome'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Volumes
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/clustervolumes/plan:
    post:
      description: Tells what a failover, a move or the removal of a copy would lose. It changes nothing.
      operationId: PlanVolume
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/volume.PlanRequest'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/volume.Plan'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Volumes
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/clustervolumes/remove:
    post:
      description: Deletes the copy on `Node`.
      operationId: RemoveVolume
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/volume.Request'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/volume.Outcome'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Volumes
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/clustervolumes/reset:
    post:
      description: Lets the volume's tasks start with an empty one.
      operationId: ResetVolume
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/volume.Request'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/volume.Outcome'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Volumes
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/conditions:
    get:
      description: Lists all that is wrong with services, volumes, certificates, nodes and the cluster, the worst first.
      operationId: ListConditions
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/health.Condition'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the leader
      x-audited: false
      x-right: any; users see what is in their stacks
  /skein/configs/{id}/rollback:
    post:
      description: Returns to a version, by default the previous one.
      operationId: RollBackConfig
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/rotation.Rollback'
        required: false
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/rotation.Result'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Secrets and configs
      x-answered-by: the leader
      x-audited: true
      x-right: deploy, also for all services with the config
  /skein/configs/{id}/update:
    post:
      description: Gives a config new content. `allow` is as for a secret.
      operationId: UpdateConfig
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: allow
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/rotation.Update'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/rotation.Result'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Secrets and configs
      x-answered-by: the leader
      x-audited: true
      x-right: deploy, also for all services with the config
  /skein/configs/{id}/versions:
    get:
      description: Lists a config's versions, without their content.
      operationId: ListConfigVersions
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/rotation.Entry'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Secrets and configs
      x-answered-by: the leader
      x-audited: false
      x-right: read, or the config's grant; users see only their stacks in `UsedBy`
  /skein/containers:
    get:
      description: Lists the containers of tasks on all nodes; with `all=true` also those that have ended.
      operationId: ListContainers
      parameters:
        - in: query
          name: service
          schema:
            type: string
        - in: query
          name: all
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/api.TaskContainer'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Services
      x-answered-by: a manager
      x-audited: false
      x-right: any; users see what is of their stacks' services
  /skein/cron:
    get:
      description: Lists the services that run on a schedule.
      operationId: ListCronJobs
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/cronjob.Job'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Services
      x-answered-by: the leader
      x-audited: false
      x-right: any; users see what is in their stacks
  /skein/cron/{id}:
    get:
      description: Shows a job with its runs. Waits up to 30 s for the end of the run with the number `wait`.
      operationId: GetCronJob
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: wait
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/cronjob.Job'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Services
      x-answered-by: the leader
      x-audited: false
      x-right: read, for the service's stack
  /skein/cron/{id}/run:
    post:
      description: Starts a run.
      operationId: RunCronJob
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/cronjob.Run'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Services
      x-answered-by: the leader
      x-audited: true
      x-right: deploy; the service's grants
  /skein/csi-volumes:
    get:
      description: Lists the volumes of CSI drivers. Docker's routes under `/volumes` do the same as these.
      operationId: ListCSIVolumes
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/dockervolume.Volume'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Cluster volumes
      x-answered-by: the leader
      x-audited: false
      x-right: admin
  /skein/csi-volumes/{id}:
    delete:
      description: Has its driver delete it. With `force=1` the cluster only forgets it.
      operationId: RemoveCSIVolume
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: force
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties: {}
                type: object
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Cluster volumes
      x-answered-by: the leader
      x-audited: true
      x-right: admin
    get:
      description: Describes one.
      operationId: GetCSIVolume
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/dockervolume.Volume'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Cluster volumes
      x-answered-by: the leader
      x-audited: false
      x-right: admin
  /skein/csi-volumes/{id}/update:
    post:
      description: Changes its availability, or lets it grow.
      operationId: ChangeCSIVolume
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/volume.Change'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties: {}
                type: object
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Cluster volumes
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/csi-volumes/create:
    post:
      description: Has its driver create one. The answer does not wait for that.
      operationId: CreateCSIVolume
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/dockervolume.CreateRequest'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/dockervolume.Volume'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Cluster volumes
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/decisions:
    get:
      description: Lists what the cluster did by itself.
      operationId: ListDecisions
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/api.Decision'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Services
      x-answered-by: the leader
      x-audited: false
      x-right: any; users see what is in their stacks
  /skein/decisions/{id}/freeze:
    post:
      description: Has the cluster decide nothing about a service.
      operationId: Freeze
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties: {}
                type: object
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Services
      x-answered-by: the leader
      x-audited: true
      x-right: deploy, for the service's stack
  /skein/decisions/{id}/unfreeze:
    post:
      description: Lets the cluster decide about a service again.
      operationId: Unfreeze
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties: {}
                type: object
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Services
      x-answered-by: the leader
      x-audited: true
      x-right: deploy, for the service's stack
  /skein/deploys:
    get:
      description: Lists deploys, the newest first, without services, events and logs. `variables` adds the changes of variables that needed no deploy, which have no id and no revision.
      operationId: ListDeploys
      parameters:
        - in: query
          name: stack
          schema:
            type: string
        - in: query
          name: variables
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/project.Deploy'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: false
      x-right: any; users see what is in their stacks
  /skein/deploys/{id}:
    get:
      description: Shows a deploy. Waits up to 20 s for a later `Version` than `after`.
      operationId: GetDeploy
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: after
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/project.Deploy'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: false
      x-right: read, for the deploy's stack
  /skein/deploys/{id}/cancel:
    post:
      description: Cancels a deploy.
      operationId: CancelDeploy
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/project.Deploy'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: true
      x-right: deploy; the grants of what the stack returns to
  /skein/doctor:
    get:
      description: Checks the node and, on a manager, the cluster. `offline=true` asks no registry, `bundle=true` adds a report.
      operationId: Doctor
      parameters:
        - in: query
          name: offline
          schema:
            type: string
        - in: query
          name: bundle
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/checkup.Examination'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the node
      x-audited: false
      x-right: any
  /skein/drains/{id}/plan:
    post:
      description: Tells what draining a node would change.
      operationId: PlanDrain
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/project.Plan'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The cluster
      x-answered-by: the leader
      x-audited: false
      x-right: admin
  /skein/images:
    get:
      description: Lists the names that images have in the cluster.
      operationId: ListImages
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/endpoint.ClusterImage'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Images and registries
      x-answered-by: the node, if it is a manager
      x-audited: false
      x-right: admin
  /skein/images/{id}:
    delete:
      description: Has a name follow its registry again.
      operationId: ForgetImage
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "204":
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Images and registries
      x-answered-by: the node, if it is a manager
      x-audited: true
      x-right: admin
  /skein/images/policy:
    get:
      description: Shows which images services may run.
      operationId: GetImagePolicy
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/api.ImagePolicy'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Images and registries
      x-answered-by: the node, if it is a manager
      x-audited: false
      x-right: admin
    put:
      description: Replaces the image policy.
      operationId: SetImagePolicy
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/api.ImagePolicy'
        required: true
      responses:
        "204":
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Images and registries
      x-answered-by: the node, if it is a manager
      x-audited: true
      x-right: admin
  /skein/images/pull:
    post:
      description: 'Has nodes fetch an image: `all`, or a list with commas. Takes the header `X-Registry-Auth`.'
      operationId: PullImage
      parameters:
        - in: query
          name: name
          schema:
            type: string
        - in: query
          name: nodes
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/jsonstream.Message'
                description: One such object a line.
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Images and registries
      x-answered-by: the node, if it is a manager
      x-audited: true
      x-right: admin
  /skein/join-tokens:
    get:
      description: Lists the join tokens that are limited in time or uses.
      operationId: ListJoinTokens
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/endpoint.JoinToken'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The cluster
      x-answered-by: the node, if it is a manager
      x-audited: false
      x-right: admin
    post:
      description: Makes a limited join token.
      operationId: CreateJoinToken
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/endpoint.JoinTokenRequest'
        required: true
      responses:
        "201":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/endpoint.JoinToken'
          description: Created.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The cluster
      x-answered-by: the node, if it is a manager
      x-audited: true
      x-right: admin
  /skein/join-tokens/{id}:
    delete:
      description: Revokes a limited join token.
      operationId: RemoveJoinToken
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "204":
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The cluster
      x-answered-by: the node, if it is a manager
      x-audited: true
      x-right: admin
  /skein/load:
    get:
      description: Lists the services that follow their load.
      operationId: ListLoad
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/load.Status'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Services
      x-answered-by: the leader
      x-audited: false
      x-right: any; users see what is in their stacks
  /skein/load/{id}:
    get:
      description: Shows the measurements of a service that follows its load.
      operationId: GetLoad
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/load.Status'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Services
      x-answered-by: the leader
      x-audited: false
      x-right: read, for the service's stack; users see what is in their stacks
  /skein/logs:
    get:
      description: Searches the logs of tasks. Times are in RFC 3339. `task` is the full id of one.
      operationId: SearchLogs
      parameters:
        - in: query
          name: pattern
          schema:
            type: string
        - in: query
          name: since
          schema:
            type: string
        - in: query
          name: until
          schema:
            type: string
        - in: query
          name: limit
          schema:
            type: string
        - in: query
          name: service
          schema:
            type: string
        - in: query
          name: stack
          schema:
            type: string
        - in: query
          name: task
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/logspb.ResultOfLine'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the leader
      x-audited: false
      x-right: read, for the stacks that are searched
  /skein/member-sets:
    get:
      description: Lists the sets that the label `skein.member-of` declares, with the state of each member.
      operationId: ListMemberSets
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/memberset.Set'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Services
      x-answered-by: the leader
      x-audited: false
      x-right: any; users see what is in their stacks
  /skein/net/check:
    get:
      description: Has nodes, by default all, compare their kernel's networks with the record.
      operationId: CheckNet
      parameters:
        - in: query
          name: node
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/endpoint.NetCheckNode'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the node
      x-audited: false
      x-right: admin
    post:
      description: Has nodes compare their networks, and repair the differences.
      operationId: RepairNet
      parameters:
        - in: query
          name: node
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/endpoint.NetCheckNode'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the node
      x-audited: true
      x-right: admin
  /skein/net/paths:
    get:
      description: Has nodes, by default all, measure their paths to the others.
      operationId: GetNetPaths
      parameters:
        - in: query
          name: node
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/endpoint.NetPath'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the node
      x-audited: false
      x-right: admin
  /skein/net/relayed:
    get:
      description: Lists this node's relayed paths to the managers, if it reaches none of them directly. Waits for the paths of a node that has just joined.
      operationId: GetRelayedPaths
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/endpoint.NetPath'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the node
      x-audited: false
      x-right: admin
  /skein/net/status:
    get:
      description: Tells which node has applied which version of each endpoint table.
      operationId: GetNetStatus
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/endpoint.NetStatusRow'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the node
      x-audited: false
      x-right: admin
  /skein/node-labels/{id}/plan:
    post:
      description: Tells which tasks would leave a node if it had other labels.
      operationId: PlanNodeLabels
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/project.NodeLabels'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/project.Plan'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The cluster
      x-answered-by: the leader
      x-audited: false
      x-right: admin
  /skein/page:
    get:
      description: Shows the settings of the page that managers serve, without the client's secret.
      operationId: GetPage
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/account.Page'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The web page
      x-answered-by: the leader
      x-audited: false
      x-right: admin
  /skein/page/disable:
    post:
      description: Turns the page off, and ends all sessions.
      operationId: DisablePage
      responses:
        "200":
          content:
            application/json:
              schema:
                properties: {}
                type: object
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The web page
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/page/enable:
    post:
      description: Turns the page on, and replaces all settings. Another host ends all sessions.
      operationId: EnablePage
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/account.Page'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/account.Page'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The web page
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/previews:
    get:
      description: Lists previews.
      operationId: ListPreviews
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/preview.Preview'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: false
      x-right: any; users see their previews, and those of stacks that they deploy
  /skein/previews/{id}:
    delete:
      description: Removes a preview with all that it made. 409 if that takes more than two minutes; it goes on.
      operationId: RemovePreview
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties: {}
                type: object
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: true
      x-right: preview
  /skein/previews/{id}/open:
    post:
      description: Makes the stack `STACK--NAME` a preview before its first deploy, or moves its end.
      operationId: OpenPreview
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/preview.Request'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/preview.Preview'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: true
      x-right: preview
  /skein/previews/{id}/seed:
    post:
      description: Makes a volume of a preview from a backup, unless it exists.
      operationId: SeedPreview
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/preview.Seed'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/backup.Outcome'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: true
      x-right: preview
  /skein/rebalance:
    get:
      description: Lists the moves of tasks that would level the nodes.
      operationId: PlanRebalance
      parameters:
        - in: query
          name: service
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/endpoint.TaskMove'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The cluster
      x-answered-by: the node, if it is a manager
      x-audited: false
      x-right: admin
    post:
      description: Asks for the moves that level the nodes.
      operationId: Rebalance
      parameters:
        - in: query
          name: service
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/endpoint.TaskMove'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The cluster
      x-answered-by: the node, if it is a manager
      x-audited: true
      x-right: admin
  /skein/rebalance/outcome:
    get:
      description: Tells how many tasks each node has after a rebalance, and why tasks stay on the fuller ones.
      operationId: GetBalance
      parameters:
        - in: query
          name: service
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/endpoint.Balance'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The cluster
      x-answered-by: the leader
      x-audited: false
      x-right: admin
  /skein/receivers:
    get:
      description: Lists the receivers of alerts.
      operationId: ListReceivers
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/alert.Receiver'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the leader
      x-audited: false
      x-right: admin
  /skein/receivers/{id}:
    delete:
      description: Removes a receiver.
      operationId: RemoveReceiver
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties: {}
                type: object
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/receivers/{id}/set:
    post:
      description: Adds or replaces a receiver.
      operationId: SetReceiver
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/alert.Receiver'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties: {}
                type: object
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/receivers/{id}/test:
    post:
      description: Sends a receiver a test.
      operationId: TestReceiver
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties: {}
                type: object
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/recovery:
    get:
      description: Tells which nodes follow a recovered cluster.
      operationId: GetRecovery
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/recoverypb.Status'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The cluster
      x-answered-by: the leader
      x-audited: false
      x-right: admin
  /skein/recovery/accept:
    post:
      description: Has this cluster give way to one that was recovered from it.
      operationId: AcceptRecovery
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/recoverypb.Status'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The cluster
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/recovery/confirm:
    post:
      description: Removes the tasks that nodes keep although the recovered state does not know them.
      operationId: ConfirmRecovery
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/recoverypb.Status'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The cluster
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/recovery/take-over:
    post:
      description: Has a recovered cluster take the nodes that refuse to follow it.
      operationId: TakeOver
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/recoverypb.Status'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The cluster
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/registries:
    get:
      description: Lists the registries that the cluster has a credential for.
      operationId: ListRegistries
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/endpoint.ClusterRegistry'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Images and registries
      x-answered-by: the node, if it is a manager
      x-audited: false
      x-right: admin
    post:
      description: Gives the cluster a credential.
      operationId: LogIn
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/endpoint.ClusterLogin'
        required: true
      responses:
        "204":
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Images and registries
      x-answered-by: the node, if it is a manager
      x-audited: true
      x-right: admin
  /skein/registries/{id}:
    delete:
      description: Removes the credential for a host.
      operationId: LogOut
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "204":
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Images and registries
      x-answered-by: the node, if it is a manager
      x-audited: true
      x-right: admin
  /skein/registry/prune:
    post:
      description: Deletes images that lost their tags and are older than `Age`, at least an hour.
      operationId: PruneRegistry
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/endpoint.RegistryPruneRequest'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/endpoint.RegistryPruned'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Images and registries
      x-answered-by: the node
      x-audited: true
      x-right: admin
  /skein/registry/tokens:
    get:
      description: Lists the tokens of the node's registry.
      operationId: ListRegistryTokens
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/endpoint.RegistryToken'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Images and registries
      x-answered-by: the node
      x-audited: false
      x-right: admin
    post:
      description: Makes a token for the registry. In a cluster, ask a manager.
      operationId: CreateRegistryToken
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/endpoint.RegistryTokenRequest'
        required: true
      responses:
        "201":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/endpoint.RegistryToken'
          description: Created.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Images and registries
      x-answered-by: the node
      x-audited: true
      x-right: admin
  /skein/registry/tokens/{id}:
    delete:
      description: Revokes a token of the registry.
      operationId: RemoveRegistryToken
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "204":
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Images and registries
      x-answered-by: the node
      x-audited: true
      x-right: admin
  /skein/removals/{id}/plan:
    get:
      description: Tells which services, standby copies and images depend on a node, or on the roles of the other nodes.
      operationId: PlanRemoval
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/endpoint.Removal'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The cluster
      x-answered-by: the leader
      x-audited: false
      x-right: admin
  /skein/requests:
    get:
      description: Lists the recent requests to the service, stack or host `name`, or sums them up `by` `path` or `client`. `since` is a duration or in RFC 3339. `only-stacks=true` leaves out services that are in no stack.
      operationId: ListRequests
      parameters:
        - in: query
          name: name
          schema:
            type: string
        - in: query
          name: stack
          schema:
            type: string
        - in: query
          name: only-stacks
          schema:
            type: string
        - in: query
          name: since
          schema:
            type: string
        - in: query
          name: status
          schema:
            type: string
        - in: query
          name: by
          schema:
            type: string
        - in: query
          name: after
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/requestspb.Result'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the leader
      x-audited: false
      x-right: deploy, for the stacks that are listed
  /skein/restore:
    post:
      description: Makes the node the only manager of the cluster in a decrypted backup. Answers with the time of its newest change.
      operationId: RestoreCluster
      parameters:
        - in: query
          name: listen-addr
          schema:
            type: string
        - in: query
          name: advertise-addr
          schema:
            type: string
        - in: query
          name: data-path-addr
          schema:
            type: string
      requestBody:
        content:
          application/octet-stream: {}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                format: date-time
                type: string
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The cluster
      x-answered-by: the node
      x-audited: true
      x-right: admin
  /skein/routes:
    get:
      description: Lists the proxy's routes. `name` is a route, host or service, and adds the traffic.
      operationId: ListRoutes
      parameters:
        - in: query
          name: name
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/route.Status'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Routes and certificates
      x-answered-by: the leader
      x-audited: false
      x-right: any; users see what is in their stacks
  /skein/secrets/{id}/rollback:
    post:
      description: Returns to a version, by default the previous one.
      operationId: RollBackSecret
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/rotation.Rollback'
        required: false
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/rotation.Result'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Secrets and configs
      x-answered-by: the leader
      x-audited: true
      x-right: deploy, also for all services with the secret
  /skein/secrets/{id}/update:
    post:
      description: Gives a secret new content. 400 if a database that `allow` does not name has not accepted its new login.
      operationId: UpdateSecret
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: allow
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/rotation.Update'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/rotation.Result'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Secrets and configs
      x-answered-by: the leader
      x-audited: true
      x-right: deploy, also for all services with the secret
  /skein/secrets/{id}/versions:
    get:
      description: Lists a secret's versions, without their content.
      operationId: ListSecretVersions
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/rotation.Entry'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Secrets and configs
      x-answered-by: the leader
      x-audited: false
      x-right: read, or the secret's grant; users see only their stacks in `UsedBy`
  /skein/series:
    get:
      description: Tells what the `cluster`, a `node`, a `stack`, a `service` or a `task` used in the duration `since`, and what stops if a node is lost.
      operationId: ListSeries
      parameters:
        - in: query
          name: kind
          schema:
            type: string
        - in: query
          name: ref
          schema:
            type: string
        - in: query
          name: since
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/series.Series'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the leader
      x-audited: false
      x-right: any; users see what is in their stacks
  /skein/services/{id}/revisions:
    get:
      description: Lists revisions, the newest first. Those in `number` come with their spec.
      operationId: ListRevisions
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: before
          schema:
            type: string
        - in: query
          name: limit
          schema:
            type: string
        - in: query
          name: number
          schema:
            type: string
        - in: query
          name: show-credentials
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/endpoint.Revision'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Services
      x-answered-by: a manager
      x-audited: false
      x-right: deploy, for the service's stack
  /skein/services/{id}/rollback:
    post:
      description: Makes a revision the current one again.
      operationId: RollBackService
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/endpoint.RollbackRequest'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/swarm.ServiceUpdateResponse'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Services
      x-answered-by: a manager
      x-audited: true
      x-right: deploy; the grants of the service and the revision
  /skein/silences:
    get:
      description: Lists the silences that have not ended.
      operationId: ListSilences
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/alert.Silence'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the leader
      x-audited: false
      x-right: any; users see what is in their stacks
    post:
      description: Keeps alerts from firing for a time.
      operationId: AddSilence
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/alert.SilenceRequest'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/alert.Silence'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the leader
      x-audited: true
      x-right: deploy, for the object's stack
  /skein/silences/{id}:
    delete:
      description: Ends a silence.
      operationId: RemoveSilence
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties: {}
                type: object
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the leader
      x-audited: true
      x-right: deploy, for the silence's stack
  /skein/stacks/{id}:
    delete:
      description: Removes a stack's services, secrets, configs and networks, and ends its deploy in progress. Volumes, variables and history stay. So do rotated secrets, and the contents that a rollback needs, unless the query has `purge=1`. It is safe to repeat. 409 if the stack is locked.
      operationId: RemoveStack
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: purge
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/endpoint.StackRemoval'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: true
      x-right: deploy
    get:
      description: Shows a stack's lock and latest deploy. `rollback=true` adds the revisions that it can return to. `removing`, once for each stack that is about to be removed, adds what this one's removal would take, and mean for other services. `purge` is as for that removal.
      operationId: GetStack
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: removing
          schema:
            type: string
        - in: query
          name: purge
          schema:
            type: string
        - in: query
          name: rollback
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/project.Stack'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: false
      x-right: read
  /skein/stacks/{id}/apply:
    post:
      description: Starts a deploy. 400 if its plan is refused. 409 if the stack is locked or busy, or `Plan` is out of date.
      operationId: ApplyStack
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: allow
          schema:
            type: string
        - in: query
          name: review
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/project.Project'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/project.Deploy'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: true
      x-right: deploy; the project's grants
  /skein/stacks/{id}/check:
    post:
      description: Tells what the managers would refuse of services, networks and env files. Only for env files does it look at the cluster's state.
      operationId: CheckStack
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/project.Check'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/project.Refusals'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: false
      x-right: deploy
  /skein/stacks/{id}/diff:
    get:
      description: Compares two revisions. `to` defaults to the newest, `from` to the one before it. `planned=true` compares `to` with the stack as its deploy found it, as that deploy's plan did.
      operationId: DiffStack
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: from
          schema:
            type: string
        - in: query
          name: to
          schema:
            type: string
        - in: query
          name: planned
          schema:
            type: string
        - in: query
          name: show-credentials
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/project.Change'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: false
      x-right: deploy
  /skein/stacks/{id}/file:
    get:
      description: Shows the Compose file of a stack that has just one. The stack's record has more.
      operationId: GetStackFile
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/account.StackFile'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The web page
      x-answered-by: the leader
      x-audited: false
      x-right: deploy
    post:
      description: Keeps a file for the next edit, or without `Text` forgets it. It deploys nothing.
      operationId: SaveStackFile
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/account.StackFile'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties: {}
                type: object
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The web page
      x-answered-by: the leader
      x-audited: true
      x-right: deploy
  /skein/stacks/{id}/files:
    post:
      description: Tells whether the cluster has the layer of a `Packed` bind, and keeps it for the next deploy.
      operationId: KeepFiles
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: digest
          schema:
            type: string
        - in: query
          name: size
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/project.KeptFiles'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the node, if it is a manager
      x-audited: false
      x-right: deploy
    put:
      description: Stores the layer of a `Packed` bind as an image of the stack.
      operationId: UploadFiles
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: digest
          schema:
            type: string
        - in: query
          name: size
          schema:
            type: string
      requestBody:
        content:
          application/octet-stream: {}
        required: true
      responses:
        "204":
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the node, if it is a manager
      x-audited: true
      x-right: deploy
  /skein/stacks/{id}/lock:
    post:
      description: Has deploys of the stack refused. Of the body only `Message` counts.
      operationId: LockStack
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/project.Lock'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/project.Stack'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: true
      x-right: deploy
  /skein/stacks/{id}/plan:
    post:
      description: Tells what a deploy of the project would change. A notice with `Refuses` stops the deploy, unless the query repeats its `Allow` as `allow`. `review` has what only the client sees in the files, as JSON.
      operationId: PlanStack
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: show-credentials
          schema:
            type: string
        - in: query
          name: allow
          schema:
            type: string
        - in: query
          name: review
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/project.Project'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/project.Plan'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: false
      x-right: deploy; the project's grants
  /skein/stacks/{id}/preview-credentials:
    get:
      description: Lists the names of the stack's credentials that its previews may have.
      operationId: ListPreviewCredentials
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/preview.SharedCredential'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: false
      x-right: read
    post:
      description: Allows the stack's previews to have some of its credentials, or revokes that.
      operationId: AllowPreviewCredentials
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/preview.CredentialChange'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/preview.SharedCredential'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: true
      x-right: deploy
  /skein/stacks/{id}/record:
    get:
      description: Shows a stack's Compose files as deployed, and its variables. `show-credentials` adds their values.
      operationId: GetRecord
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: show-credentials
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/project.Record'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: false
      x-right: deploy
  /skein/stacks/{id}/release:
    get:
      description: Shows the images that a stack's last good revision has built. A project takes them with its `Promotion`.
      operationId: GetRelease
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/project.Release'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: false
      x-right: deploy, or `image-ro` for each built image
  /skein/stacks/{id}/rollback:
    post:
      description: Deploys an earlier revision, or with `plan` tells what that would change.
      operationId: RollBackStack
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: plan
          schema:
            type: string
        - in: query
          name: show-credentials
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/project.Rollback'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                anyOf:
                  - $ref: '#/components/schemas/project.Deploy'
                  - $ref: '#/components/schemas/project.Plan'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: true
      x-right: deploy; the stack revision's grants
  /skein/stacks/{id}/start:
    post:
      description: Ends the stopped state of a stack, and begins to start its services. It is safe to repeat.
      operationId: StartStack
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/project.StopProgress'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: true
      x-right: deploy; the grants of each service
  /skein/stacks/{id}/stop:
    get:
      description: Shows how far the stop or start of a stack has come.
      operationId: GetStopProgress
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/project.StopProgress'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: false
      x-right: read
    post:
      description: Begins to end a stack's tasks, and keeps everything else. It is safe to repeat. 409 during a deploy or restore, or if the stack is locked.
      operationId: StopStack
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/project.StopProgress'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: true
      x-right: deploy; the grants of each service
  /skein/stacks/{id}/turn:
    get:
      description: Takes a place in line for the word `key` and the duration `waited`, or keeps it for 20 s. `wait` waits up to 5 s for the turn, `leave` gives the place up. 409 if the stack is locked.
      operationId: TakeTurn
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: key
          schema:
            type: string
        - in: query
          name: waited
          schema:
            type: string
        - in: query
          name: wait
          schema:
            type: string
        - in: query
          name: leave
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/project.Turn'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: false
      x-right: deploy
  /skein/stacks/{id}/unlock:
    post:
      description: Removes a stack's lock.
      operationId: UnlockStack
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/project.Stack'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: true
      x-right: deploy
  /skein/stacks/{id}/variables:
    post:
      description: Sets and removes variables, and starts the deploy that rolls them out. 400 if a database that `allow` does not name has not accepted its new login. 409 if the stack is locked or busy.
      operationId: ChangeVariables
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: allow
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/project.VariableChange'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/project.VariableOutcome'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Stacks and deploys
      x-answered-by: the leader
      x-audited: true
      x-right: deploy; the grants of the stack's services
  /skein/streams:
    get:
      description: Asks all nodes for the open WebSockets and event streams of each ready task of the service with the id `service`. `stack` and `only-stacks` are as for `GET /skein/requests`.
      operationId: CountStreams
      parameters:
        - in: query
          name: service
          schema:
            type: string
        - in: query
          name: stack
          schema:
            type: string
        - in: query
          name: only-stacks
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/requestspb.Streams'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the leader
      x-audited: false
      x-right: deploy, for the stacks that are listed
  /skein/tokens:
    get:
      description: Lists the users' tokens.
      operationId: ListTokens
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/account.Token'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Users and tokens
      x-answered-by: the node, if it is a manager
      x-audited: false
      x-right: admin
  /skein/tokens/{id}:
    delete:
      description: Revokes a token.
      operationId: RemoveToken
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties: {}
                type: object
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Users and tokens
      x-answered-by: the node, if it is a manager
      x-audited: true
      x-right: admin
  /skein/tokens/create:
    post:
      description: 'Makes a token: a secret, a certificate or a node.'
      operationId: CreateToken
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/account.TokenRequest'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/account.NewToken'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Users and tokens
      x-answered-by: the node, if it is a manager
      x-audited: true
      x-right: admin
  /skein/updates/{id}:
    get:
      description: 'Judges a change of a service: `change` is `create`, `update`, `rollback` or `scale`. `since` and `replicas` are its `UpdatedAt` and its replica count before that; `wait` waits up to 20 s for the end.'
      operationId: GetVerdict
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: since
          schema:
            type: string
        - in: query
          name: change
          schema:
            type: string
        - in: query
          name: replicas
          schema:
            type: string
        - in: query
          name: wait
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/project.ServiceVerdict'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Services
      x-answered-by: the leader
      x-audited: false
      x-right: read, for the service's stack
  /skein/updates/{id}/plan:
    post:
      description: Tells what an update of the service would change.
      operationId: PlanUpdate
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: show-credentials
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/swarm.ServiceSpec'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/project.Plan'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Services
      x-answered-by: the leader
      x-audited: false
      x-right: deploy; the grants of the service and the spec
  /skein/upgrade:
    get:
      description: Tells how far the cluster is with a new version.
      operationId: GetUpgrade
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/endpoint.UpgradeStatus'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The cluster
      x-answered-by: the node, if it is a manager
      x-audited: false
      x-right: admin
    post:
      description: Ends the time in which the former version can return, at once or later.
      operationId: FinishUpgrade
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/endpoint.UpgradeRequest'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/endpoint.UpgradeStatus'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The cluster
      x-answered-by: the node, if it is a manager
      x-audited: true
      x-right: admin
  /skein/users:
    get:
      description: Lists users.
      operationId: ListUsers
      responses:
        "200":
          content:
            application/json:
              schema:
                items:
                  $ref: '#/components/schemas/account.User'
                type:
                  - array
                  - "null"
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Users and tokens
      x-answered-by: the node, if it is a manager
      x-audited: false
      x-right: admin
  /skein/users/{id}:
    delete:
      description: Removes a user, and revokes their tokens.
      operationId: RemoveUser
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                properties: {}
                type: object
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Users and tokens
      x-answered-by: the node, if it is a manager
      x-audited: true
      x-right: admin
  /skein/users/{id}/link:
    post:
      description: Makes an address that logs a user in once.
      operationId: CreateLink
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/account.LinkRequest'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/account.Link'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - The web page
      x-answered-by: the leader
      x-audited: true
      x-right: admin
  /skein/users/create:
    post:
      description: Creates a user.
      operationId: CreateUser
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/account.UserChange'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties: {}
                type: object
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Users and tokens
      x-answered-by: the node, if it is a manager
      x-audited: true
      x-right: admin
  /skein/users/update:
    post:
      description: Changes a user's roles and grants.
      operationId: UpdateUser
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/account.UserChange'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                properties: {}
                type: object
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Users and tokens
      x-answered-by: the node, if it is a manager
      x-audited: true
      x-right: admin
  /skein/volumes/{id}/backup:
    get:
      description: Streams a volume. `pause=1` has its containers stand still, for at most `pause-limit`. The path of a project folder is percent-encoded twice, here and for a restore.
      operationId: BackUpVolume
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: node
          schema:
            type: string
        - in: query
          name: pause
          schema:
            type: string
        - in: query
          name: pause-limit
          schema:
            type: string
      responses:
        "200":
          content:
            application/octet-stream: {}
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Volumes
      x-answered-by: the node, or that of `node`
      x-audited: true
      x-right: admin
  /skein/volumes/{id}/file:
    get:
      description: Streams a regular file of a volume.
      operationId: GetFile
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: node
          schema:
            type: string
        - in: query
          name: path
          schema:
            type: string
      responses:
        "200":
          content:
            application/octet-stream: {}
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Volumes
      x-answered-by: the node, or that of `node`
      x-audited: true
      x-right: admin
  /skein/volumes/{id}/files:
    get:
      description: Lists a directory of a volume.
      operationId: ListFiles
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: node
          schema:
            type: string
        - in: query
          name: path
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/endpoint.Listing'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Volumes
      x-answered-by: the node, or that of `node`
      x-audited: false
      x-right: admin
  /skein/volumes/{id}/restore:
    post:
      description: Makes a volume of a backup. `replace=1` puts one aside that is in the way.
      operationId: RestoreVolume
      parameters:
        - in: path
          name: id
          required: true
          schema:
            type: string
        - in: query
          name: node
          schema:
            type: string
        - in: query
          name: replace
          schema:
            type: string
        - in: query
          name: stack
          schema:
            type: string
      requestBody:
        content:
          application/octet-stream: {}
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/endpoint.VolumeRestored'
          description: Done.
        "204":
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Volumes
      x-answered-by: the node, or that of `node`
      x-audited: true
      x-right: admin
  /skein/volumes/move:
    post:
      description: Moves volumes to another node.
      operationId: MoveVolumes
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/endpoint.VolumeMove'
        required: true
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/endpoint.VolumeMove'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Volumes
      x-answered-by: the node, if it is a manager
      x-audited: true
      x-right: admin
  /skein/whoami:
    get:
      description: Shows the caller's name, roles and grants. `rights=1` adds what they allow, and `stack` what they allow with that stack.
      operationId: WhoAmI
      parameters:
        - in: query
          name: rights
          schema:
            type: string
        - in: query
          name: stack
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/account.Caller'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Users and tokens
      x-answered-by: a manager
      x-audited: false
      x-right: any
  /skein/why:
    get:
      description: Explains a service, node, task, stack, host name or URL from what the caller may read. `name` may begin with its kind and a slash.
      operationId: Why
      parameters:
        - in: query
          name: name
          schema:
            type: string
      responses:
        "200":
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/checkup.Answer'
          description: Done.
        default:
          $ref: '#/components/responses/Error'
      tags:
        - Monitoring
      x-answered-by: the node
      x-audited: false
      x-right: any
security:
  - {}
  - token: []
  - certificate: []
