openapi: 3.1.0
info:
  title: Plumbline
  version: 0.1.6
  description: |
    Sign requests with AWS credentials (Signature Version 4, service execute-api). The deployment's deployment.toml grants permissions.
    No request waits for a run: the response is 202 with the run's id, and GET /runs/{run} shows its progress.
    Cross-site requests that change something are refused with 403. Forms, and requests with Basic authentication, are accepted only if
    Sec-Fetch-Site is same-origin or, without that header, Origin matches the host. Errors are HTML pages if the request accepts
    text/html but not application/json.
    To repeat a POST safely, send the same random key in the header Plumb-Request, and the number of the attempt in Plumb-Attempt.
paths:
  /webhooks/github:
    post:
      operationId: githubWebhook
      summary: Receive a GitHub push, pull request or comment event
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
      responses:
        "202":
          description: Accepted
          content: {application/json: {schema: {$ref: "responses.json#/$defs/Delivered"}}}
        "200":
          description: The event starts no run; `reason` says why
          content: {application/json: {schema: {$ref: "responses.json#/$defs/Delivered"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: The webhook's signature or token is missing or wrong
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /webhooks/gitlab:
    post:
      operationId: gitlabWebhook
      summary: Receive a GitLab push, merge request or comment event
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
      responses:
        "202":
          description: Accepted
          content: {application/json: {schema: {$ref: "responses.json#/$defs/Delivered"}}}
        "200":
          description: The event starts no run; `reason` says why
          content: {application/json: {schema: {$ref: "responses.json#/$defs/Delivered"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: The webhook's signature or token is missing or wrong
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /webhooks/gitea:
    post:
      operationId: giteaWebhook
      summary: Receive a Gitea push, pull request or comment event
      security: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
      responses:
        "202":
          description: Accepted
          content: {application/json: {schema: {$ref: "responses.json#/$defs/Delivered"}}}
        "200":
          description: The event starts no run; `reason` says why
          content: {application/json: {schema: {$ref: "responses.json#/$defs/Delivered"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: The webhook's signature or token is missing or wrong
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /uploads:
    post:
      operationId: startUpload
      summary: Find out where to send a source archive; requires the upload action
      security:
        - sigv4: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/StartUpload"
      responses:
        "200":
          description: Success
          content: {application/json: {schema: {$ref: "responses.json#/$defs/UploadTarget"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "413":
          description: The source archive is too large
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /runs:
    post:
      operationId: startRun
      summary: Plan an estate at a commit, or from an uploaded source archive
      security:
        - sigv4: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/StartRun"
      responses:
        "202":
          description: Accepted
          content: {application/json: {schema: {$ref: "responses.json#/$defs/Started"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "409":
          description: The request name was already used with different parameters
          $ref: "#/components/responses/Refused"
        "413":
          description: The source archive is too large
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
    get:
      operationId: listRuns
      summary: List runs, 50 at a time and the newest first, as JSON or HTML
      security:
        - sigv4: []
      parameters:
        - {name: estate, in: query, description: "Without it, the runs of all estates that the caller may read", schema: {type: string}}
        - {name: status, in: query, description: "The status that people see, with underscores for spaces", schema: {enum: [planning, queued, waiting_for_approval, applying, applied, rolled_back, no_changes, planned_only, failed, cancelled]}}
        - {name: person, in: query, description: "A part of the name of a run's author or requester, or of the person who has ended it", schema: {type: string}}
        - {name: kind, in: query, description: "Without it, all runs but drift checks", schema: {enum: [apply, plan, drift, all]}}
        - {name: after, in: query, description: The `next` of the page before, schema: {type: string}}
      responses:
        "200":
          description: Success
          content: {application/json: {schema: {$ref: "responses.json#/$defs/RunList"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /runs/{run}:
    get:
      operationId: showRun
      summary: Show the run with this ID or unique prefix, as JSON or HTML
      security:
        - sigv4: []
      parameters:
        - $ref: "#/components/parameters/run"
        - {name: estate, in: query, required: false, schema: {type: string}}
        - name: text_offset
          in: query
          required: false
          description: Return the part of `text` that starts here. Pass the `text_next_offset` of the previous response
          schema: {type: integer, minimum: 0}
      responses:
        "200":
          description: The run
          content: {application/json: {schema: {$ref: "responses.json#/$defs/RunDetails"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "404":
          description: The run was not found
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /runs/{run}/approve:
    post:
      operationId: approveRun
      summary: Approve the plan with the given digest
      security:
        - sigv4: []
      parameters:
        - $ref: "#/components/parameters/run"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/DecideOnPlan"
          application/x-www-form-urlencoded:
            schema:
              $ref: "#/components/schemas/DecideOnPlan"
      responses:
        "303":
          description: Accepted; a form submission is redirected to the run's page
        "202":
          description: Accepted
          content: {application/json: {schema: {$ref: "responses.json#/$defs/Decided"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "404":
          description: The run was not found
          $ref: "#/components/responses/Refused"
        "409":
          description: The request conflicts with the run's status or its plan
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /runs/{run}/reject:
    post:
      operationId: rejectRun
      summary: Decline the plan with the given digest
      security:
        - sigv4: []
      parameters:
        - $ref: "#/components/parameters/run"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/DecideOnPlan"
          application/x-www-form-urlencoded:
            schema:
              $ref: "#/components/schemas/DecideOnPlan"
      responses:
        "303":
          description: Accepted; a form submission is redirected to the run's page
        "202":
          description: Accepted
          content: {application/json: {schema: {$ref: "responses.json#/$defs/Decided"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "404":
          description: The run was not found
          $ref: "#/components/responses/Refused"
        "409":
          description: The request conflicts with the run's status or its plan
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /runs/{run}/cancel:
    post:
      operationId: cancelRun
      summary: Cancel a run that has not started applying
      security:
        - sigv4: []
      parameters:
        - $ref: "#/components/parameters/run"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/CancelRun"
          application/x-www-form-urlencoded:
            schema:
              $ref: "#/components/schemas/CancelRun"
      responses:
        "303":
          description: Accepted; a form submission is redirected to the run's page
        "202":
          description: Accepted
          content: {application/json: {schema: {$ref: "responses.json#/$defs/Decided"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "404":
          description: The run was not found
          $ref: "#/components/responses/Refused"
        "409":
          description: The request conflicts with the run's status or its plan
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /runs/{run}/stop:
    post:
      operationId: stopRun
      summary: Stop an apply after the calls in flight, or cancel a run that is not applying yet
      security:
        - sigv4: []
      parameters:
        - $ref: "#/components/parameters/run"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/CancelRun"
          application/x-www-form-urlencoded:
            schema:
              $ref: "#/components/schemas/CancelRun"
      responses:
        "303":
          description: Accepted; a form submission is redirected to the run's page
        "202":
          description: Accepted
          content: {application/json: {schema: {$ref: "responses.json#/$defs/Decided"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "404":
          description: The run was not found
          $ref: "#/components/responses/Refused"
        "409":
          description: The request conflicts with the run's status or its plan
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /runs/{run}/retry:
    post:
      operationId: retryRun
      summary: Start a new run with the source and options of one that did not succeed
      security:
        - sigv4: []
      parameters:
        - $ref: "#/components/parameters/run"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/CancelRun"
          application/x-www-form-urlencoded:
            schema:
              $ref: "#/components/schemas/CancelRun"
      responses:
        "303":
          description: Accepted; a form submission is redirected to the new run's page
        "202":
          description: Accepted
          content: {application/json: {schema: {$ref: "responses.json#/$defs/Started"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "404":
          description: The run was not found
          $ref: "#/components/responses/Refused"
        "409":
          description: The request conflicts with the run's status or its plan
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /rollouts/{commit}:
    get:
      operationId: showRollout
      summary: Show the newest run of each estate for a commit or in a rollout, as JSON or HTML
      security:
        - sigv4: []
      parameters:
        - {name: commit, in: path, required: true, description: "The full hash, a unique prefix among recent commits, or the ID in the address of a rollout's page", schema: {type: string}}
        - {name: estate, in: query, description: Show only this estate and add the text of its early plan, schema: {type: string}}
      responses:
        "200":
          description: Success
          content: {application/json: {schema: {$ref: "responses.json#/$defs/RolloutView"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "404":
          description: The commit has no runs in the estates that the caller may read
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /rollouts/{commit}/approve:
    post:
      operationId: approveRollout
      summary: Approve several plans of a commit, including early ones
      security:
        - sigv4: []
      parameters:
        - {name: commit, in: path, required: true, description: The full hash, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ApproveRollout"
      responses:
        "200":
          description: Each plan was approved or refused
          content: {application/json: {schema: {$ref: "responses.json#/$defs/RolloutApproved"}}}
        "303":
          description: All plans of a form were approved; it is redirected to the rollout's page
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /rollouts/{commit}/reject:
    post:
      operationId: rejectRollout
      summary: Decline several waiting plans of a commit
      security:
        - sigv4: []
      parameters:
        - {name: commit, in: path, required: true, description: The full hash, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ApproveRollout"
      responses:
        "200":
          description: Each rejection was recorded or refused
          content: {application/json: {schema: {$ref: "responses.json#/$defs/RolloutRejected"}}}
        "303":
          description: All plans of a form were rejected; it is redirected to the rollout's page
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /rollbacks/{commit}:
    get:
      operationId: showRollback
      summary: List the estates and changes that a rollback to a commit would undo
      security:
        - sigv4: []
      parameters:
        - {name: commit, in: path, required: true, description: The hash or a unique prefix, schema: {type: string}}
        - {name: estate, in: query, required: false, description: Only this estate, schema: {type: string}}
        - {name: rollout, in: query, required: false, description: Only the estates of this commit's rollout, schema: {type: string}}
      responses:
        "200":
          description: Success
          content: {application/json: {schema: {$ref: "responses.json#/$defs/RollbackView"}}}
        "400":
          description: Invalid request, or the commit is not a recent head of the branch
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
    post:
      operationId: submitRollback
      summary: Submit a commit for the named estates that have changes to undo
      security:
        - sigv4: []
      parameters:
        - {name: commit, in: path, required: true, description: The hash or a unique prefix, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [estates]
              properties:
                estates: {type: array, minItems: 1, maxItems: 200, items: {type: string}}
                skip_commands: {type: boolean, description: Run none of the commands around the apply}
      responses:
        "202":
          description: Each estate has a new run, or keeps the one that already rolls it back to the commit
          content: {application/json: {schema: {$ref: "responses.json#/$defs/RollbackView"}}}
        "303":
          description: A form is redirected to the page of the commit's runs
        "400":
          description: Invalid request, or the commit is not a recent head of the branch
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /releases:
    post:
      operationId: release
      summary: Set values that estates keep, and start a run for each estate
      security:
        - sigv4: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [estates]
              properties:
                estates: {type: array, minItems: 1, items: {type: string}, description: "Names, or patterns with *"}
                variables: {type: object, additionalProperties: {type: string}, description: The new values}
                unset: {type: array, items: {type: string}, description: The variables whose values are forgotten}
      responses:
        "202":
          description: The estates keep the values
          content: {application/json: {schema: {$ref: "responses.json#/$defs/ReleaseView"}}}
        "400":
          description: Invalid request, or an estate does not list a variable in run_variables
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /releases/{release}:
    get:
      operationId: showRelease
      summary: Show how far a release has come in the estates that you may read or release to
      security:
        - sigv4: []
      parameters:
        - {name: release, in: path, required: true, schema: {type: string}}
      responses:
        "200":
          description: Success
          content: {application/json: {schema: {$ref: "responses.json#/$defs/ReleaseView"}}}
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /plans/{plan}/apply:
    post:
      operationId: applyPlan
      summary: Apply a plan that an earlier run made
      security:
        - sigv4: []
      parameters:
        - $ref: "#/components/parameters/plan"
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/ApplyPlan"
      responses:
        "202":
          description: Accepted
          content: {application/json: {schema: {$ref: "responses.json#/$defs/Started"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "404":
          description: The run was not found
          $ref: "#/components/responses/Refused"
        "409":
          description: The request conflicts with the run's status or its plan
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /estates:
    get:
      operationId: listEstates
      summary: List the estates that you may read
      parameters:
        - {name: pacing, in: query, required: false, description: Also return `runs_at_once`, schema: {type: string, enum: ["true"]}}
        - {name: status, in: query, required: false, description: Also return each estate's `status`, schema: {type: string, enum: ["true"]}}
      security:
        - sigv4: []
      responses:
        "200":
          description: Success
          content: {application/json: {schema: {$ref: "responses.json#/$defs/EstateList"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /estates/{estate}/drift:
    get:
      operationId: showDrift
      summary: Show an estate's latest drift check
      security:
        - sigv4: []
      parameters:
        - $ref: "#/components/parameters/estate"
      responses:
        "200":
          description: Success
          content: {application/json: {schema: {$ref: "responses.json#/$defs/EstateFindings"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
    post:
      operationId: checkDrift
      summary: Check an estate's branch for drift now
      security:
        - sigv4: []
      parameters:
        - $ref: "#/components/parameters/estate"
      requestBody:
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/CheckDrift"
      responses:
        "202":
          description: Accepted
          content: {application/json: {schema: {$ref: "responses.json#/$defs/Started"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /estates/{estate}/findings/{finding}/acknowledge:
    post:
      operationId: acknowledgeFinding
      summary: Silence a drift finding for some days or until its value changes, or withdraw that
      security:
        - sigv4: []
      parameters:
        - $ref: "#/components/parameters/estate"
        - {name: finding, in: path, required: true, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/Acknowledge"
      responses:
        "200":
          description: Success
          content: {application/json: {schema: {$ref: "responses.json#/$defs/Acknowledged"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "409":
          description: The finding is gone, or its value has changed
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /estates/{estate}/outputs:
    get:
      operationId: showOutputs
      summary: Show an estate's outputs, with sensitive values masked
      security:
        - sigv4: []
      parameters:
        - $ref: "#/components/parameters/estate"
      responses:
        "200":
          description: Success
          content: {application/json: {schema: {$ref: "responses.json#/$defs/EstateOutputs"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /estates/{estate}/resources:
    get:
      operationId: listResources
      summary: List an estate's resource instances
      security:
        - sigv4: []
      parameters:
        - $ref: "#/components/parameters/estate"
      responses:
        "200":
          description: Success
          content: {application/json: {schema: {$ref: "responses.json#/$defs/EstateResources"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /estates/{estate}/resource:
    get:
      operationId: showResource
      summary: Show a resource with its masked attributes, history and drift, as JSON or HTML
      security:
        - sigv4: []
      parameters:
        - $ref: "#/components/parameters/estate"
        - {name: address, in: query, required: true, schema: {type: string}}
      responses:
        "200":
          description: Success
          content: {application/json: {schema: {$ref: "responses.json#/$defs/ResourceDetails"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "404":
          description: The estate has no such resource
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /board/restore:
    post:
      operationId: restoreBoard
      summary: Replace the record that orders runs, if it is missing or damaged
      security:
        - sigv4: []
      requestBody:
        required: true
        content:
          application/json:
            schema:
              $ref: "#/components/schemas/RestoreBoard"
      responses:
        "200":
          description: Success
          content: {application/json: {schema: {$ref: "responses.json#/$defs/BoardRestored"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "409":
          description: The board is intact, or a run is still applying
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /trial:
    get:
      operationId: showTrialQuotas
      summary: Read the account's quotas, for plumb doctor -trial
      security:
        - sigv4: []
      parameters:
        - {name: plumb-trial, in: header, required: true, description: The secret whose digest is in settings/trial.json, schema: {type: string}}
      responses:
        "200":
          description: Success
          content: {application/json: {schema: {$ref: "responses.json#/$defs/TrialQuotas"}}}
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: The secret does not match the grant
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
    post:
      operationId: startTrialRun
      summary: Start a run of the built-in estate, for plumb doctor -trial
      security:
        - sigv4: []
      parameters:
        - {name: plumb-trial, in: header, required: true, description: The secret whose digest is in settings/trial.json, schema: {type: string}}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [stage]
              properties:
                stage: {type: string, enum: [preview, create, long_runner, drift, destroy]}
      responses:
        "202":
          description: Accepted
          content: {application/json: {schema: {$ref: "responses.json#/$defs/Started"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: The secret does not match the grant
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /search:
    get:
      operationId: search
      summary: Find resources by address, ID or ARN, as JSON or HTML
      security:
        - sigv4: []
      parameters:
        - {name: q, in: query, required: true, schema: {type: string}}
        - {name: estate, in: query, schema: {type: string}}
      responses:
        "200":
          description: Success
          content: {application/json: {schema: {$ref: "responses.json#/$defs/SearchResults"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable, or some estates are still being loaded. Repeat the request
          $ref: "#/components/responses/Refused"
  /estates/{estate}/dependencies:
    get:
      operationId: showDependencies
      summary: List the estates directly upstream and downstream of an estate
      security:
        - sigv4: []
      parameters:
        - $ref: "#/components/parameters/estate"
      responses:
        "200":
          description: Success
          content: {application/json: {schema: {$ref: "responses.json#/$defs/EstateDependencies"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /estates/{estate}/journal:
    get:
      operationId: showJournal
      summary: List the day-two operations that were requested in a month
      security:
        - sigv4: []
      parameters:
        - $ref: "#/components/parameters/estate"
        - {name: month, in: query, schema: {type: string, pattern: "^[0-9]{4}-[0-9]{2}$"}}
      responses:
        "200":
          description: Success
          content: {application/json: {schema: {$ref: "responses.json#/$defs/EstateJournal"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /events:
    post:
      operationId: receiveEvents
      summary: Check the resources that CloudTrail events name for drift
      security:
        - sigv4: []
      requestBody:
        required: true
        description: 'One event, an array of events, or {"Records": [...]}, of at most 1 MiB'
        content:
          application/json:
            schema:
              oneOf:
                - {type: object}
                - {type: array, items: {type: object}}
      responses:
        "202":
          description: The counts received, malformed, ignored, own, unmatched and matched
          content: {application/json: {schema: {$ref: "responses.json#/$defs/Receipt"}}}
        "400":
          description: The body is not JSON, or is too large
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /drift:
    get:
      operationId: reportDrift
      summary: Show the drift of all estates that you may read, as JSON or HTML
      security:
        - sigv4: []
      responses:
        "200":
          description: Success
          content: {application/json: {schema: {$ref: "responses.json#/$defs/DriftReport"}}}
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable, or some estates are still being loaded. Repeat the request
          $ref: "#/components/responses/Refused"
  /:
    get:
      operationId: showDashboard
      summary: Show the runs that wait for you and the estates that you may read, as HTML
      security:
        - sigv4: []
      responses:
        "200":
          description: The page
        "304":
          description: The page still has the version in If-None-Match
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
  /estates/{estate}:
    get:
      operationId: showEstate
      summary: Show an estate's runs, dependencies, outputs and resources, as HTML
      security:
        - sigv4: []
      parameters:
        - $ref: "#/components/parameters/estate"
      responses:
        "200":
          description: The page
        "304":
          description: The page still has the version in If-None-Match
        "400":
          description: Invalid request
          $ref: "#/components/responses/Refused"
        "401":
          description: Not authenticated
          $ref: "#/components/responses/Refused"
        "403":
          description: Permission denied
          $ref: "#/components/responses/Refused"
        "503":
          description: The deployment is temporarily unavailable
          $ref: "#/components/responses/Refused"
components:
  securitySchemes:
    sigv4:
      type: apiKey
      name: Authorization
      in: header
      x-amazon-apigateway-authtype: awsSigv4
  responses:
    Refused:
      description: The request was refused, or could not be served
      content: {application/json: {schema: {$ref: "responses.json#/$defs/Refusal"}}}
  parameters:
    run: {name: run, in: path, required: true, schema: {type: string}}
    plan: {name: plan, in: path, required: true, schema: {type: string}}
    estate:
      name: estate
      in: path
      required: true
      description: The estate's name. If it has a slash or a percent sign, write `-` here, and the name in the query parameter `estate`
      schema: {type: string}
  schemas:
    StartUpload:
      type: object
      additionalProperties: false
      required: [estate, sha256, size]
      properties:
        estate: {type: string}
        sha256: {type: string, pattern: "^[0-9A-Fa-f]{64}$", description: The SHA-256 digest of a .tar.gz with plumb.toml at its root}
        size: {type: integer, minimum: 0, maximum: 268435456, description: Its size in bytes}
    StartRun:
      type: object
      additionalProperties: false
      required: [estate]
      description: Set one of commit, ref, upload and bundle. A run with a day-two option may set none, and then plans the estate's branch
      properties:
        estate: {type: string}
        commit: {type: string, description: "The full hash of a commit on the estate's branch"}
        ref: {type: string, maxLength: 255, description: "A branch or tag of the estate's repository, or at least 7 digits of a recent commit's hash; with apply, its commit must be on the estate's branch"}
        upload:
          type: string
          pattern: "^[0-9A-Fa-f]{64}$"
          description: The SHA-256 digest of a source archive that the caller has sent to the bucket for this estate; requires the upload action
        bundle:
          type: string
          contentEncoding: base64
          description: A .tar.gz with plumb.toml at its root, of at most 256 MiB for plumb serve and 4 MiB for a stack; requires the upload action
        at_applied_commit:
          type: boolean
          default: false
          description: With targets, replace or refresh_only, and no source, plans the estate's applied commit, or the branch's head if the branch has no applied commit
        authors:
          type: array
          maxItems: 100
          items: {type: string, maxLength: 128}
          description: Logins or email addresses of the change's authors, who cannot approve it
        apply: {type: boolean, default: false, description: Whether to apply the plan after approval}
        request:
          type: string
          pattern: "^[A-Za-z0-9._-]{1,128}$"
          description: An idempotency key. Repeating a request with the same key returns the same run
        destroy: {type: boolean, default: false, description: Requires the destroy action}
        refresh_only: {type: boolean, default: false, description: "Requires the refresh action. Without a source, it implies at_applied_commit"}
        targets: {type: array, minItems: 1, items: {type: string}, description: Addresses of resources or modules; requires the target action}
        replace: {type: array, items: {type: string}, description: Addresses of instances; requires the replace action}
        variables:
          type: object
          additionalProperties: {type: string}
          description: Values as -var takes them, for names in the estate's run_variables; requires the variables action
        new_estate: {type: boolean, default: false, description: "With apply, requires the new_estate action"}
        adopt: {$ref: "#/components/schemas/Unresolved", description: Implies apply; requires the adopt action}
        dismiss: {$ref: "#/components/schemas/Unresolved", description: Implies apply; requires the dismiss action}
    Unresolved:
      type: object
      additionalProperties: false
      required: [address]
      properties:
        address: {type: string, description: A resource instance}
        id: {type: [string, "null"], description: The ID of the object to adopt}
        run: {type: [string, "null"], description: The run whose conflicting result is meant}
    Acknowledge:
      type: object
      additionalProperties: false
      required: [fingerprint]
      properties:
        fingerprint: {type: string}
        reason: {type: string, minLength: 1, maxLength: 500, description: Required unless withdraw is true}
        days: {type: integer, minimum: 1, maximum: 365, description: Required unless withdraw is true}
        withdraw: {type: boolean, description: End the acknowledgement. Leave out reason and days}
    CheckDrift:
      type: object
      additionalProperties: false
      properties:
        request: {type: string, pattern: "^[A-Za-z0-9._-]{1,128}$", description: An idempotency key}
    DecideOnPlan:
      type: object
      additionalProperties: false
      required: [estate, plan_digest]
      properties:
        estate: {type: string}
        plan_digest: {type: string}
        override: {type: boolean, description: Approve although an estate that goes first has not applied the commit}
    ApproveRollout:
      type: object
      additionalProperties: false
      required: [plans]
      properties:
        plans:
          type: array
          minItems: 1
          maxItems: 1000
          items:
            type: object
            additionalProperties: false
            required: [estate, run, digest]
            properties:
              estate: {type: string}
              run: {type: string}
              digest: {type: string, description: The digest in the estate's `approvable`}
              override: {type: boolean, description: Approve although an estate that goes first has not applied the commit}
    CancelRun:
      type: object
      additionalProperties: false
      required: [estate]
      properties:
        estate: {type: string}
    RestoreBoard:
      type: object
      additionalProperties: false
      properties:
        version: {type: string, description: "An earlier version of the board, in base64. Without it, the board is rebuilt from the runs"}
    ApplyPlan:
      type: object
      additionalProperties: false
      required: [estate, run, plan_digest]
      properties:
        estate: {type: string}
        run: {type: string, description: The run that made the plan}
        plan_digest: {type: string}
        override: {type: boolean, description: Apply although an estate that goes first has not applied the commit}
